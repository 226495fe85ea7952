# libhaven, for other programs. haven links the same code statically.
lib_inc = include_directories('../..', '../../../include')
lib_map = meson.current_source_dir() / 'libhaven.map'
libhaven = library('haven', 'haven.c', 'lock_client.c', include_directories: lib_inc, gnu_symbol_visibility: 'default',
                   link_args: '-Wl,--version-script,' + lib_map, link_depends: 'libhaven.map', version: '1.1.0',
                   soversion: '1', install: true)
install_headers('../../../include/haven.h')
import('pkgconfig').generate(libhaven, name: 'libhaven', filebase: 'libhaven', version: meson.project_version(),
                             description: 'Whether a group of a haven cluster runs on this node')
libhaven_static = static_library('haven_inside', 'haven.c', 'lock_client.c', include_directories: lib_inc)
libhaven_dep = declare_dependency(link_with: libhaven_static, include_directories: lib_inc)
# Programs would otherwise find the library only after the next run of ldconfig.
meson.add_install_script('sh', '-c', '[ -n "$DESTDIR" ] || ! command -v ldconfig >/dev/null || ldconfig')
