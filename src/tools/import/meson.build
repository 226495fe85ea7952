# What makes a haven.conf of other programs' files; only haven(8) has it.
# its header alone: the library is loaded when a cib.xml is read
expat = dependency('expat', required: false).partial_dependency(compile_args: true, includes: true)
import_lib = static_library('import', 'arena.c', 'directive.c', 'heartbeat/heartbeat.c', 'heartbeat/haresources.c', 'heartbeat/links.c', 'import.c', 'keepalived/keepalived.c', 'keepalived/gratuitous_arp.c', 'keepalived/script_command.c', 'keepalived/fatal_errors.c', 'keepalived/normalize.c', 'ldirectord.c', 'keepalived/virtual_server.c', 'keepalived/notify.c',
                            'keepalived/parser.c', 'keepalived/track.c', 'keepalived/vrrp.c', 'local_machine.c', 'mon/mon.c', 'mon/alerts.c', 'mon/monitors.c', 'mon/period.c', 'mon/parser.c',
                            'pacemaker/pacemaker.c', 'pacemaker/audit.c', 'pacemaker/audit_constraints.c', 'pacemaker/audit_fencing.c', 'pacemaker/constraints.c',
                            'pacemaker/corosync_parser.c', 'pacemaker/crm_parser.c', 'pacemaker/drbd.c', 'pacemaker/element.c', 'pacemaker/fencing.c',
                            'pacemaker/utilization.c', 'pacemaker/expand.c', 'pacemaker/location.c', 'pacemaker/operations.c', 'pacemaker/options.c', 'pacemaker/resource.c',
                            'pacemaker/rule.c', 'pacemaker/sbd.c', 'pacemaker/scheduler_simulation.c', 'pacemaker/sensors.c', 'pacemaker/initial_state.c', 'pacemaker/xml_parser.c', 'output.c', 'input_file.c',
                            include_directories: inc, dependencies: [base, child_blocking, config, director, expat],
                            c_args: [lively, expat.found() ? ['-DHAVE_EXPAT'] : []])
import_dep = declare_dependency(link_with: import_lib, include_directories: inc, dependencies: [base, child_blocking, config, director, cc.find_library('m')])
