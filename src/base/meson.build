base_sources = files(
  'array.c', 'bytes.c', 'cleanup.c', 'directory.c', 'duration.c', 'file.c', 'instant.c', 'io.c', 'log.c', 'parse.c', 'path.c',
  'text.c', 'net/ip.c', 'net/socket.c', 'system/cgroup_tree.c', 'system/liveness.c')
# A program links libuv or jansson only if it uses handle.c or json.c, and must then list that dependency itself.
base_headers = [uv.partial_dependency(compile_args: true, includes: true), jansson.partial_dependency(compile_args: true, includes: true)]
# libsystemd is not linked. system/libsystemd.c loads it when it is needed.
systemd_headers = systemd.partial_dependency(compile_args: true, includes: true)
base_lib = static_library(
  'base', base_sources, 'handle.c', 'json.c', 'perl_regex.c', 'redact.c', 'secret.c', 'child/process.c', 'net/route.c', 'net/vrf.c',
  'net/tcp_packet.c',
  'system/boot_id.c', 'system/directory_users.c', 'system/disk_protection.c',
  'system/libsystemd.c', 'system/mount_table.c', 'system/mount_visibility.c', 'system/privilege.c',
  'system/memory_file.c', 'system/packages.c', 'system/proc.c', 'system/protection.c', 'system/systemd.c', 'system/systemd_units.c',
  include_directories: inc, dependencies: [pcre2, base_headers, systemd_headers], c_args: optimize_sanitized)
base = declare_dependency(link_with: base_lib, include_directories: inc, dependencies: pcre2.partial_dependency(link_args: true))
# Changes with every commit, so only the programs that report the revision depend on it.
revision_h = vcs_tag(input: 'revision.h.in', output: 'revision.h', command: meson.project_source_root() / 'packaging/revision', fallback: '')

subdir('problem')
subdir('child')
subdir('container')
