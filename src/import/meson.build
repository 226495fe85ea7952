# What makes a haven.conf of other programs' files; only haven(8) has it.
# its header alone: the library is loaded when a cib.xml is read
expat = dependency('expat', required: false).partial_dependency(compile_args: true, includes: true)
import_lib = static_library('import', 'arena.c', 'directive.c', 'heartbeat.c', 'heartbeat_groups.c', 'heartbeat_links.c', 'import.c', 'keepalived.c', 'keepalived_arp.c', 'keepalived_command.c', 'keepalived_fatal.c', 'keepalived_ignored.c', 'ldirectord.c', 'keepalived_lvs.c', 'keepalived_notify.c',
                            'keepalived_read.c', 'keepalived_track.c', 'keepalived_vrrp.c', 'machine.c', 'mon.c', 'mon_alert.c', 'mon_check.c', 'mon_period.c', 'mon_read.c',
                            'pacemaker.c', 'pacemaker_audit.c', 'pacemaker_audit_constraints.c', 'pacemaker_audit_fence.c', 'pacemaker_constraints.c',
                            'pacemaker_corosync.c', 'pacemaker_crm.c', 'pacemaker_drbd.c', 'pacemaker_element.c', 'pacemaker_fence.c',
                            'pacemaker_capacity.c', 'pacemaker_expand.c', 'pacemaker_location.c', 'pacemaker_operation.c', 'pacemaker_options.c', 'pacemaker_resource.c',
                            'pacemaker_rule.c', 'pacemaker_sbd.c', 'pacemaker_schedule.c', 'pacemaker_sensor.c', 'pacemaker_state.c', 'pacemaker_xml.c', 'report.c', 'source.c',
                            include_directories: inc, dependencies: [base, child_blocking, config, director, expat],
                            c_args: [lively, expat.found() ? ['-DHAVE_EXPAT'] : []])
import_dep = declare_dependency(link_with: import_lib, include_directories: inc, dependencies: [base, child_blocking, config, director, cc.find_library('m')])
