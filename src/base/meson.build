base_sources = files('bytes.c', 'directory.c', 'duration.c', 'file.c', 'instant.c', 'io.c', 'ip.c', 'log.c', 'own.c', 'running.c', 'text.c')
base_lib = static_library('base', base_sources, 'boot_id.c', 'cover.c', 'mounts.c', 'perl.c', 'privilege.c', 'protection.c', 'redact.c', 'route.c', 'secret.c', 'vrf.c', include_directories: inc, dependencies: pcre2, c_args: lively)
base = declare_dependency(link_with: base_lib, include_directories: inc, dependencies: pcre2.partial_dependency(link_args: true))
# Changes with every commit, so only the programs that report the revision depend on it.
revision_h = vcs_tag(input: 'revision.h.in', output: 'revision.h', command: meson.project_source_root() / 'packaging/revision', fallback: '')
