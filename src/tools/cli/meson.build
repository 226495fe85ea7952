# haven(8) is a blocking client. It uses only the key file of the heartbeat library, and so does not need libuv.
firewall_lib = static_library('firewall', 'firewall_rules.c', include_directories: inc)
firewall = declare_dependency(link_with: firewall_lib, include_directories: inc, dependencies: [base, config])

# The code that `haven invite` and `haven join` share with their network helper.
join_lib = static_library(
  'join', 'join/bundle.c', 'join/config_edit.c', 'join/crypto.c', 'join/install.c', 'join/ipc.c', 'join/token.c',
  include_directories: inc, dependencies: [base, config, sodium])
join = declare_dependency(link_with: join_lib, include_directories: inc, dependencies: [base, config, sodium])
helpers += {'haven-join': {
  'sources': files('join/helper_main.c'),
  'dependencies': join,
  'link_with': sandbox_lib,
}}

join_file_sources = files('join/files.c', 'tools.c')

haven_sources = join_file_sources + files(
  'arguments.c', 'command_table.c', 'completion.c', 'connection.c', 'failure_simulation.c', 'goal.c', 'json_result.c', 'lvs_format.c',
  'main.c', 'commands/setup.c', 'probe_once.c', 'service_watch.c', 'check/obstacles.c', 'check/volume.c', 'agents/agents.c', 'check/against_running.c',
  'check/compose.c', 'check/databases.c', 'check/director.c', 'check/machine.c', 'check/source_address.c', 'check/state.c', 'check/units.c',
  'commands/admin.c', 'commands/agents.c', 'commands/check.c',
  'commands/checks.c', 'commands/data_operation.c', 'commands/database.c', 'commands/volume.c',
  'commands/disk.c', 'commands/drill.c', 'commands/events.c', 'commands/fence.c',
  'commands/files.c', 'commands/import.c', 'commands/lvs.c', 'commands/mirror.c', 'commands/move.c', 'commands/password.c',
  'commands/prove.c', 'commands/restart.c', 'commands/run.c', 'commands/run_descendants.c', 'commands/simple_requests.c', 'commands/status.c', 'commands/watch.c',
  'commands/wait.c', 'firewall_open.c', 'join/accounts.c', 'join/invite.c', 'join/join_cluster.c', 'join/needs.c',
  'join/packages.c', 'join/prepare.c', 'teardown/cluster.c', 'teardown/databases.c', 'teardown/former.c',
  'teardown/server.c', 'teardown/teardown.c',
  '../../database/mariadb/table_scan.c',
  '../../database/mysql_family/directory.c')
setup_sources = files(
  'setup/addresses.c', 'setup/checks.c', 'setup/command.c', 'setup/data.c', 'setup/handover.c', 'setup/jobs.c', 'setup/network.c',
  'setup/projects.c', 'setup/proposal.c', 'setup/services.c', 'setup/start_time.c', 'setup/switch.c', 'setup/waits.c',
  'setup/writer.c')
commands += {'haven': {
  'sources': [haven_sources, setup_sources, revision_h],
  'c_args': release,
  'dependencies': [agent, base, cluster, compose, config, data_configure, heartbeat, view, transfer, firewall, disk_area, mirror_ipc, pill,
                   join, state,
                   monitor, director, import_dep, libhaven_dep],
}}
