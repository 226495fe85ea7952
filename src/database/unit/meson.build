unit_lib = static_library('unit', 'drop_in.c', 'option_file.c', dependencies: child_blocking, include_directories: inc)
unit_support = declare_dependency(link_with: unit_lib, dependencies: child_blocking)

# Runs a database server in the systemd unit of its package.
helpers += {'haven-unit': {
  'sources': files('announce.c', 'commands.c', 'control.c'),
  'dependencies': unit_support,
}}
static_helpers = {'haven-unit-env': files('environment_main.c')}
meson.add_install_script('sh', '-c', '[ -n "$DESTDIR" ] || [ "$(id -u)" != 0 ] || "$0" refresh || true', libexecdir / 'haven-unit')
