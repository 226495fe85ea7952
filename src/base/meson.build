base_sources = files('bytes.c', 'directory.c', 'duration.c', 'file.c', 'instant.c', 'io.c', 'net/ip.c', 'log.c', 'system/helper_path.c', 'system/liveness.c', 'text.c')
# A program links libuv or jansson only if it uses handle.c or json.c, and must then list that dependency itself.
base_headers = [uv.partial_dependency(compile_args: true, includes: true), jansson.partial_dependency(compile_args: true, includes: true)]
base_lib = static_library('base', base_sources, 'boot_id.c', 'system/mount_visibility.c', 'handle.c', 'json.c', 'system/mount_table.c', 'perl_regex.c', 'system/privilege.c', 'system/protection.c', 'redact.c', 'net/route.c', 'secret.c', 'net/vrf.c',
                          include_directories: inc, dependencies: [pcre2, base_headers], c_args: lively)
base = declare_dependency(link_with: base_lib, include_directories: inc, dependencies: pcre2.partial_dependency(link_args: true))
# Changes with every commit, so only the programs that report the revision depend on it.
revision_h = vcs_tag(input: 'revision.h.in', output: 'revision.h', command: meson.project_source_root() / 'packaging/revision', fallback: '')
