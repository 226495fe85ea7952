# haven-admin, for the commands that involve files on all nodes. It uses the mirror's encrypted stream, and so needs its libraries.
if sqlite.found() and zstd.found() and xxhash.found()
  admin_dependencies = [agent, base, cluster, compose, config, director, heartbeat, jansson, libcrypto, monitor, state, sodium, transfer,
                        view, zstd]
  admin_lib = static_library(
    'admin', 'admin.c', 'change/apply.c', 'change/edit.c', 'change/named_files.c', 'change/prediction.c', 'change/verification.c',
    'copy/command.c', 'copy/listed_path.c', 'copy/plan.c', 'copy/projects.c', 'copy/record.c', 'copy/units.c',
    'channel.c', 'config_files.c', 'file_access.c', 'history.c', 'install.c', 'mask_secrets.c', 'remove_node.c', 'rotate_key.c',
    'server.c', 'session.c', 'snapshot.c', 'support_report.c', 'sync.c', 'teardown.c', 'version_store.c', '../../resource/engine/prerequisites_probe.c',
    '../cli/check/compose.c', '../cli/check/obstacles.c', '../cli/check/volume.c', '../cli/goal.c',
    '../cli/probe_once.c', '../cli/service_watch.c',
    c_args: '-DHAVEN_SBINDIR="@0@"'.format(get_option('prefix') / get_option('sbindir')), dependencies: admin_dependencies,
    link_with: mirror_lib, include_directories: inc)
  admin = declare_dependency(link_with: [admin_lib, mirror_lib], dependencies: admin_dependencies, include_directories: inc)
  helpers += {'haven-admin': {
    'sources': files('main.c'),
    'dependencies': admin,
  }}
endif
