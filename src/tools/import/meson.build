# Converts other products' configurations, for haven(8).
# Only the header of expat is needed, because the library is loaded when a cib.xml is read.
expat = dependency('expat', required: false).partial_dependency(compile_args: true, includes: true)
import_lib = static_library(
  'import', 'arena.c', 'directive.c', 'import.c', 'input.c', 'ldirectord.c', 'output.c', 'heartbeat/haresources.c', 'heartbeat/heartbeat.c',
  'keepalived/keepalived.c', 'keepalived/normalize.c', 'keepalived/parser.c', 'keepalived/scripts.c', 'keepalived/track.c',
  'keepalived/virtual_server.c', 'keepalived/vrrp.c', 'mon/mon.c', 'mon/parser.c', 'pacemaker/audit.c', 'pacemaker/constraints.c',
  'pacemaker/corosync_parser.c', 'pacemaker/crm_parser.c', 'pacemaker/drbd.c', 'pacemaker/element.c', 'pacemaker/expand.c',
  'pacemaker/fencing.c', 'pacemaker/initial_state.c', 'pacemaker/location.c', 'pacemaker/operations.c', 'pacemaker/options.c',
  'pacemaker/members.c', 'pacemaker/pacemaker.c', 'pacemaker/resource.c', 'pacemaker/rule.c', 'pacemaker/scheduler_simulation.c',
  'pacemaker/sensors.c', 'pacemaker/utilization.c', 'pacemaker/xml_parser.c',
  include_directories: inc, dependencies: [base, child_blocking, config, director, expat],
  c_args: [optimize_sanitized, expat.found() ? ['-DHAVE_EXPAT'] : []])
import_dep = declare_dependency(link_with: import_lib, include_directories: inc, dependencies: [base, child_blocking, config, director, cc.find_library('m')])
