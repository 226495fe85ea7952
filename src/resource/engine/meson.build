driver_table_source = files('driver_table.c')
resource_lib = static_library(
  'resource', driver_table_source, resource_driver_sources, 'engine.c', 'nonlocal_bind.c', 'prerequisites.c', 'prerequisites_probe.c',
  'resource.c', 'sentinel.c', 'exec/action.c', 'exec/cgroup.c', 'exec/executable_check.c', 'exec/program.c',
  'group/dispatch.c', 'group/freeze.c', 'group/group.c', 'group/live_migration.c', 'group/maintenance.c',
  'group/reload.c', 'group/resource_events.c', 'group/stray_resources.c',
  'group/hang.c', 'group/independent.c', 'group/pause.c', 'group/storage.c', 'hang/diagnosis.c', 'hang/sockets.c',
  'hang/diag.c', 'hang/monitor.c', 'hang/networks.c', 'hang/owners.c', 'hang/replies.c', 'hang/survey.c',
  include_directories: inc,
  dependencies: [uv, agent, base, bgp_report, child, cloud, cluster, data_configure, director, jansson, mirror_ipc, mnl, sodium, systemd_headers],
  c_args: '-DHAVEN_VERSION="@0@"'.format(meson.project_version()))
resource = declare_dependency(link_with: resource_lib, include_directories: inc, dependencies: [uv, agent, base, bgp_report, child, cloud, cluster, data_configure, director, jansson, mirror_ipc, problem, sodium])

# The init process in the PID namespace of a `process` resource.
helpers += {'haven-guard': {
  'sources': files('../types/process/guard_main.c'),
}}

# Keeps the servers that a script or an agent starts through su in the resource's cgroup.
helpers += {'haven-follow': {
  'sources': files('exec/follow_main.c'),
  'dependencies': [base],
}}

# Matches sampled UDP replies with their requests.
helpers += {'haven-replies': {
  'sources': files('hang/replies_main.c'),
  'dependencies': [base],
  'link_with': [sandbox_lib],
}}
