# havend and most programs that it starts. Who starts one finds it by src/base/own.c.
main_args = release

# What the core and the tools share with the supervisor; each takes from the archive only what it calls.
main_lib = static_library('main', 'alive.c', 'boot.c', 'connection.c', 'inherit.c', 'ledger.c', 'options.c', 'paths.c', 'state.c',
                          include_directories: inc, c_args: [main_args, '-DHAVEN_LIBEXECDIR="@0@"'.format(libexecdir)],
                          dependencies: [base, base_headers, cluster, sodium])
main_dep = declare_dependency(link_with: main_lib, include_directories: inc,
                              dependencies: [base, cluster, sodium])
cgroup_lib = static_library('supervisor_cgroup', '../supervisor/cgroup.c', include_directories: inc,
                            dependencies: base)

havend = executable('havend', '../supervisor/core.c', '../supervisor/daemon.c', '../supervisor/detach.c', '../supervisor/handover.c',
                    '../supervisor/lock.c', '../supervisor/release.c', '../supervisor/setup.c',
                    '../supervisor/supervisor.c', '../supervisor/watchdog.c',
                    c_args: main_args, include_directories: inc, link_with: [main_lib, cgroup_lib],
                    dependencies: [base, takeover], install: true, install_dir: get_option('sbindir'))

# havend --witness becomes this one.
haven_witness = executable('haven-witness', '../witness/file.c', '../witness/main.c', '../witness/serve.c',
                           '../witness/storage_check.c', '../witness/view.c',
                           c_args: main_args, include_directories: inc,
                           dependencies: [main_dep, base, cluster, config, heartbeat, api, systemd],
                           link_with: sandbox_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)

# Reads what etcd answers, and carries libcurl.
haven_etcd = executable('haven-etcd', '../etcd/etcd_main.c', include_directories: inc,
                        dependencies: [base, cluster, config_check, curl, jansson, sodium], link_with: sandbox_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)

# Speaks to mail servers and webhooks, and carries libcurl.
haven_alert = executable('haven-alert', '../alert/alert_main.c', '../alert/mail_probe.c', '../alert/mail_send.c', '../alert/mail_text.c',
                         '../alert/system_log.c', include_directories: inc,
                         dependencies: [base, curl, jansson], link_with: sandbox_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)

haven_guard = executable('haven-guard', '../resource/guard_main.c', link_whole: helper_lib, install: true, install_dir: libexecdir)

# Keeps havend's shared memory while the node is detached.
haven_detached = executable('haven-detached', '../supervisor/holder_main.c', include_directories: inc, link_whole: helper_lib,
                            install: true, install_dir: libexecdir)

# The only process that touches the arbiter's disk while havend runs.
haven_disk = executable('haven-disk', '../disk/disk_main.c', include_directories: inc,
                        dependencies: [base, disk_area], link_with: sandbox_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)

# Speaks to nftables for the directors, and carries its library.
if nftables.found()
  haven_nft = executable('haven-nft', '../director/nft/main.c', '../director/nft/connections.c', '../director/nft/digest.c',
                         '../director/nft/name.c', '../director/nft/slots.c', '../director/nft/text.c',
                         '../director/nft/wire.c', '../director/change.c', '../director/table.c', include_directories: inc,
                         dependencies: [base, jansson, mnl, nftables], link_whole: helper_lib, install: true, install_dir: libexecdir)
endif

# The poison pill: who reads it for this node, and the fence agent that gives it.
haven_pill = executable('haven-pill', '../pill/take_main.c', 'ledger.c', include_directories: inc,
                        dependencies: [base, config, disk_area, pill], link_with: sandbox_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)
haven_fence_disk = executable('haven-fence-disk', '../pill/give_main.c', include_directories: inc,
                              dependencies: [base, disk_area, pill], link_whole: helper_lib, install: true, install_dir: libexecdir)

# What strangers answer to checks is read in this program alone, and in the objects below that it loads.
checker_sources = files('../monitor/kinds/command.c', '../monitor/kinds/command_past.c', '../monitor/kinds/command_words.c', '../monitor/kinds/connection.c',
                        '../monitor/kinds/icmp.c', '../monitor/kinds/lag.c', '../monitor/kinds/mirror.c',
                        '../monitor/kinds/redis.c', '../monitor/kinds/sip.c', '../monitor/kinds/tcp.c',
                        '../monitor/kinds/trap.c', '../monitor/kinds/trap_read.c',
                        '../monitor/runner/command_host.c', '../monitor/runner/kinds.c', '../monitor/runner/main.c',
                        '../monitor/runner/due.c', '../monitor/runner/look.c', '../monitor/runner/poller.c',
                        '../monitor/runner/report.c',
                        '../monitor/runner/runner.c', '../child/account.c')
checker_sources += files('../monitor/kinds/http_judge.c', '../monitor/kinds/http_response.c', '../monitor/kinds/http_url.c',
                         '../monitor/kinds/web.c')
haven_checker = executable('haven-checker', checker_sources,
                           dependencies: [base, config_check, uv, cc.find_library('dl', required: false)],
                           include_directories: inc, link_with: [looking_lib, sandbox_lib], link_whole: helper_lib, install: true,
                           install_dir: libexecdir)

# One look at this machine, which may hang.
haven_look_sql = []
haven_look = executable('haven-look', '../monitor/look/main.c', include_directories: inc, link_with: base_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)

# One look at a database server, by its own client library. (Sanitizers take more addresses than their limit.)
look_args = get_option('b_sanitize') == 'none' ? [] : ['-DSANITIZED']
foreach name, library : {'postgresql': pq, 'mysql': mariadb}
  if library.found()
    haven_look_sql += executable('haven-look-' + name, '../monitor/look/' + name + '.c', '../monitor/look/sql.c', c_args: look_args,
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
    sources += '../monitor' / source
  endforeach
  haven_probes += shared_module('haven-check-' + name, sources, name_prefix: '',
                                dependencies: [base, uv.partial_dependency(compile_args: true, includes: true)] + parts[1],
                                link_with: looking_lib,
                                gnu_symbol_visibility: 'hidden', include_directories: inc,
                                install: true, install_dir: libexecdir)
endforeach

haven_core = executable('haven-core', revision_h, '../core/access.c', '../core/admin.c', '../core/arbiter.c', '../core/arbiter_disk.c', '../core/arbiter_etcd.c',
                        '../core/arbiter_fence.c', '../core/arbiter_ping.c', '../core/arbiter_witness.c', '../core/before.c',
                        '../core/command.c', '../core/copies.c', '../core/core.c', '../core/database.c', '../core/detach.c', '../core/door.c', '../core/fence.c',
                        '../core/foresee.c', '../core/order_effect.c', '../core/files_difference.c', '../core/fresh.c', '../core/gate.c', '../core/gather.c',
                        '../core/group.c', '../core/health.c', '../core/history.c', '../core/keeper.c', '../core/locks.c', '../core/locks_room.c', '../core/lvs.c', '../core/mirror.c', '../core/mismatch.c', '../core/notify.c',
                        '../core/held.c', '../core/page.c', '../core/pill.c', '../core/pressure.c',
                        '../core/problems.c', '../core/problems_addresses.c', '../core/problems_fencing.c', '../core/unfence.c', '../core/problems_groups.c', '../core/problems_nodes.c',
                        '../core/problems_arbiter.c', '../core/problems_links.c',
                        '../core/maintenance.c', '../core/restart_resource.c', '../core/reading.c', '../core/reload.c', '../core/confirm.c', '../core/restart.c', '../core/run_cgroup.c', '../core/runs.c', '../core/freezing.c', '../core/restart_times.c', '../core/started.c',
                        '../core/settings.c', '../core/state.c', '../core/survives.c', '../core/takeovers.c', '../core/turn.c', '../core/view.c', '../core/watch.c',
                        '../core/notes.c', '../core/watch_checks.c', '../core/watch_drill.c', '../core/watch_past.c', '../core/watch_problems.c', '../core/watch_reason.c', '../core/watch_since.c',
                        '../core/problems_monitoring.c', '../core/watch_view.c', '../core/web.c', '../core/writer.c',
                        c_args: main_args, include_directories: inc,
                        dependencies: [main_dep, cluster, config, heartbeat, takeover, resource, director, monitor, watch, alert, disk, fence, pill, api, libhaven_dep],
                        install: true, install_dir: libexecdir)

# What ldirectord's users call: a director without a cluster.
haven_ldirectord = executable('haven-ldirectord', '../ldirectord/cluster.c', '../ldirectord/mail.c', '../ldirectord/main.c',
                              '../ldirectord/post.c', '../ldirectord/run.c', '../ldirectord/say.c', '../ldirectord/watched.c', c_args: main_args, include_directories: inc,
                              dependencies: [main_dep, base, child_blocking, director, monitor, jansson, uv], install: true,
                              install_dir: get_option('sbindir'))
