# havend and most programs that it starts. Who starts one finds it by src/base/own.c.
main_args = release

# What the core and the tools share with the supervisor; each takes from the archive only what it calls.
main_lib = static_library('main', 'daemon_status.c', 'boot_count.c', 'connection.c', 'supervisor_ipc.c', 'shared_state.c', 'options.c', 'paths.c', 'state_file.c',
                          include_directories: inc, c_args: [main_args, '-DHAVEN_LIBEXECDIR="@0@"'.format(libexecdir)],
                          dependencies: [base, base_headers, cluster, sodium])
main_dep = declare_dependency(link_with: main_lib, include_directories: inc,
                              dependencies: [base, cluster, sodium])
cgroup_lib = static_library('supervisor_cgroup', '../daemon/supervisor/cgroup.c', include_directories: inc,
                            dependencies: base)

havend = executable('havend', '../daemon/supervisor/core_process.c', '../daemon/supervisor/daemon.c', '../daemon/supervisor/detach.c', '../daemon/supervisor/reexec.c',
                    '../daemon/supervisor/lock_file.c', '../daemon/supervisor/forced_release.c', '../daemon/supervisor/setup.c',
                    '../daemon/supervisor/supervisor.c', '../daemon/supervisor/watchdog.c',
                    c_args: main_args, include_directories: inc, link_with: [main_lib, cgroup_lib],
                    dependencies: [base, takeover], install: true, install_dir: get_option('sbindir'))

# havend --witness becomes this one.
haven_witness = executable('haven-witness', '../quorum/witness/state_file.c', '../quorum/witness/main.c', '../quorum/witness/server.c',
                           '../quorum/witness/storage_check.c', '../quorum/witness/status.c',
                           c_args: main_args, include_directories: inc,
                           dependencies: [main_dep, base, cluster, config, heartbeat, api, systemd],
                           link_with: sandbox_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)

# Reads what etcd answers, and carries libcurl.
haven_etcd = executable('haven-etcd', '../quorum/etcd/main.c', include_directories: inc,
                        dependencies: [base, cluster, config_check, curl, jansson, sodium], link_with: sandbox_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)

# Speaks to mail servers and webhooks, and carries libcurl.
haven_alert = executable('haven-alert', '../monitor/alert/alert_main.c', '../monitor/alert/mail_probe.c', '../monitor/alert/mail_send.c', '../monitor/alert/mail_format.c',
                         '../monitor/alert/system_log.c', include_directories: inc,
                         dependencies: [base, curl, jansson], link_with: sandbox_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)

haven_guard = executable('haven-guard', '../resource/types/process/guard_main.c', link_whole: helper_lib, install: true, install_dir: libexecdir)

# Keeps havend's shared memory while the node is detached.
haven_detached = executable('haven-detached', '../daemon/supervisor/fd_holder_main.c', include_directories: inc, link_whole: helper_lib,
                            install: true, install_dir: libexecdir)

# The only process that touches the arbiter's disk while havend runs.
haven_disk = executable('haven-disk', '../quorum/disk/main.c', include_directories: inc,
                        dependencies: [base, disk_area], link_with: sandbox_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)

# Speaks to nftables for the directors, and carries its library.
if nftables.found()
  haven_nft = executable('haven-nft', '../resource/director/nft/main.c', '../resource/director/nft/conntrack.c', '../resource/director/nft/digest.c',
                         '../resource/director/nft/object_names.c', '../resource/director/nft/slots.c', '../resource/director/nft/ruleset.c',
                         '../resource/director/nft/protocol.c', '../resource/director/table_diff.c', '../resource/director/lb_table.c', include_directories: inc,
                         dependencies: [base, jansson, mnl, nftables], link_whole: helper_lib, install: true, install_dir: libexecdir)
endif

# The poison pill: who reads it for this node, and the fence agent that gives it.
haven_pill = executable('haven-pill', '../quorum/pill/receiver_main.c', 'shared_state.c', include_directories: inc,
                        dependencies: [base, config, disk_area, pill], link_with: sandbox_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)
haven_fence_disk = executable('haven-fence-disk', '../quorum/pill/fence_agent_main.c', include_directories: inc,
                              dependencies: [base, disk_area, pill], link_whole: helper_lib, install: true, install_dir: libexecdir)

# What strangers answer to checks is read in this program alone, and in the objects below that it loads.
checker_sources = files('../monitor/check/types/command/command.c', '../monitor/check/types/command/history.c', '../monitor/check/types/command/request.c', '../monitor/check/types/common/tcp_request.c',
                        '../monitor/check/types/icmp.c', '../monitor/check/types/mirror_lag.c', '../monitor/check/types/mirror.c',
                        '../monitor/check/types/redis.c', '../monitor/check/types/sip.c', '../monitor/check/types/tcp.c',
                        '../monitor/check/types/trap.c', '../monitor/check/types/trap_parser.c',
                        '../monitor/check/runner/command_host.c', '../monitor/check/runner/type_registry.c', '../monitor/check/runner/main.c',
                        '../monitor/check/runner/timer_heap.c', '../monitor/check/runner/scheduled_check.c', '../monitor/check/runner/poller.c',
                        '../monitor/check/runner/report.c',
                        '../monitor/check/runner/runner.c', '../base/child/account.c')
checker_sources += files('../monitor/check/types/http/evaluate.c', '../monitor/check/types/http/response_parser.c', '../monitor/check/types/http/url.c',
                         '../monitor/check/types/http/builtin_client.c')
haven_checker = executable('haven-checker', checker_sources,
                           dependencies: [base, config_check, uv, cc.find_library('dl', required: false)],
                           include_directories: inc, link_with: [looking_lib, sandbox_lib], link_whole: helper_lib, install: true,
                           install_dir: libexecdir)

# One look at this machine, which may hang.
haven_look_sql = []
haven_look = executable('haven-look', '../monitor/check/helpers/local_probe.c', include_directories: inc, link_with: base_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)

# One look at a database server, by its own client library. (Sanitizers take more addresses than their limit.)
look_args = get_option('b_sanitize') == 'none' ? [] : ['-DSANITIZED']
foreach name, library : {'postgresql': pq, 'mysql': mariadb}
  if library.found()
    haven_look_sql += executable('haven-look-' + name, '../monitor/check/helpers' + name + '.c', '../monitor/check/helpers/sql_probe.c', c_args: look_args,
                                 dependencies: [base, library.as_system()], include_directories: inc,
                                 link_with: looking_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)
  endif
endforeach

# Kinds of checks that bring a library, by the object they share.
probe_objects = {
  'curl': [['kinds/curl_loop.c', 'kinds/http.c', 'kinds/http_digest.c', 'kinds/http_judge.c', 'kinds/login.c'], [curl, libcrypto]],
  'dns': [['kinds/dns.c', 'kinds/dns_answer.c', 'runner/ares_loop.c', 'runner/lookup.c'], [cares, cc.find_library('resolv')]],
  'radius': [['kinds/radius.c', 'kinds/radius_packet.c'], [libcrypto]],
  'tls': [['kinds/redis_tls.c', 'kinds/tls.c', 'kinds/tls_session.c'], [openssl]],
}
haven_probes = []
foreach name, parts : probe_objects
  sources = []
  foreach source : parts[0]
    sources += '../monitor/check' / source
  endforeach
  haven_probes += shared_module('haven-check-' + name, sources, name_prefix: '',
                                dependencies: [base, uv.partial_dependency(compile_args: true, includes: true)] + parts[1],
                                link_with: looking_lib,
                                gnu_symbol_visibility: 'hidden', include_directories: inc,
                                install: true, install_dir: libexecdir)
endforeach

haven_core = executable('haven-core', revision_h, '../daemon/core/control/access.c', '../daemon/core/config/admin.c', '../daemon/core/quorum/arbiter.c', '../daemon/core/quorum/arbiter_disk.c', '../daemon/core/quorum/arbiter_etcd.c',
                        '../daemon/core/quorum/arbiter_fence.c', '../daemon/core/quorum/arbiter_ping.c', '../daemon/core/quorum/arbiter_witness.c', '../daemon/core/config/saved_config.c',
                        '../daemon/core/control/command.c', '../daemon/core/group/replication.c', '../daemon/core/core.c', '../daemon/core/control/database.c', '../daemon/core/control/detach.c', '../daemon/core/control/control_socket.c', '../daemon/core/quorum/fence.c',
                        '../daemon/core/status/simulate.c', '../daemon/core/control/command_effect.c', '../daemon/core/config/ldirectord_diff.c', '../daemon/core/config/loader.c', '../daemon/core/quorum/lease_gate.c', '../daemon/core/status/gather_events.c',
                        '../daemon/core/group/group.c', '../daemon/core/group/health.c', '../daemon/core/event_log.c', '../daemon/core/file_saver.c', '../daemon/core/control/locks.c', '../daemon/core/config/lock_conflicts.c', '../daemon/core/status/lvs.c', '../daemon/core/group/mirror.c', '../daemon/core/status/key_mismatch.c', '../daemon/core/group/notify.c',
                        '../daemon/core/loop_latency.c', '../daemon/core/status/status_file.c', '../daemon/core/quorum/pill.c', '../daemon/core/status/pressure.c',
                        '../daemon/core/problems/problems.c', '../daemon/core/problems/addresses.c', '../daemon/core/problems/fencing.c', '../daemon/core/quorum/unfence.c', '../daemon/core/problems/groups.c', '../daemon/core/problems/nodes.c',
                        '../daemon/core/problems/arbiter.c', '../daemon/core/problems/links.c',
                        '../daemon/core/group/maintenance.c', '../daemon/core/control/restart_resource.c', '../daemon/core/group/read_source.c', '../daemon/core/config/reload.c', '../daemon/core/config/confirm.c', '../daemon/core/control/restart.c', '../daemon/core/control/run_cgroup.c', '../daemon/core/group/run_commands.c', '../daemon/core/group/freezing.c', '../daemon/core/group/restart_times.c', '../daemon/core/group/start_times.c',
                        '../daemon/core/config/settings.c', '../daemon/core/state.c', '../daemon/core/status/failover_forecast.c', '../daemon/core/status/failover_stats.c', '../daemon/core/dispatch.c', '../daemon/core/status/view.c', '../daemon/core/monitoring/watch.c',
                        '../daemon/core/group/ocf_attributes.c', '../daemon/core/monitoring/check_results.c', '../daemon/core/control/drill.c', '../daemon/core/monitoring/trap_results.c', '../daemon/core/monitoring/problem_alerts.c', '../daemon/core/group/maintenance_reason.c', '../daemon/core/status/group_uptime.c',
                        '../daemon/core/problems/monitoring.c', '../daemon/core/monitoring/watch_view.c', '../daemon/core/web_server.c', '../daemon/core/state_writer.c',
                        c_args: main_args, include_directories: inc,
                        dependencies: [main_dep, cluster, config, heartbeat, takeover, resource, director, monitor, watch, alert, disk, fence, pill, api, libhaven_dep],
                        install: true, install_dir: libexecdir)

# What ldirectord's users call: a director without a cluster.
haven_ldirectord = executable('haven-ldirectord', '../tools/ldirectord/havend_query.c', '../tools/ldirectord/mail_alerts.c', '../tools/ldirectord/main.c',
                              '../tools/ldirectord/mail_queue.c', '../tools/ldirectord/daemon.c', '../tools/ldirectord/log.c', '../tools/ldirectord/monitor_file.c', c_args: main_args, include_directories: inc,
                              dependencies: [main_dep, base, child_blocking, director, monitor, jansson, uv], install: true,
                              install_dir: get_option('sbindir'))
