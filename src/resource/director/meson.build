director_lib = static_library('director', 'table_diff.c', 'director.c', 'health_checks.c', 'ldirectord_compat.c', 'server_farm.c', 'ip_forwarding.c', 'hooks.c', 'saved_state.c',
                              'loopback_vip.c', 'local_addresses.c', 'server_index.c', 'plan.c', 'plan_files.c', 'problems.c', 'standby_table.c', 'lb_table.c',
                              'ipvs/attributes.c', 'ipvs/backend.c', 'ipvs/ipvs.c', 'ipvs/sysctl.c', 'ipvs/sync_daemon.c',
                              'ldirectord/convert_checks.c', 'ldirectord/free.c', 'ldirectord/parser.c', 'ldirectord/convert_plan.c',
                              'ldirectord/parse_address.c', 'ldirectord/keywords.c', 'ldirectord/service_keywords.c',
                              'nft/backend.c', 'nft/digest.c', 'nft/events.c', 'nft/job.c', 'nft/object_names.c', 'nft/slots.c', 'nft/ruleset.c', 'nft/protocol.c',
                              dependencies: [base, child, config, monitor, problem, takeover, mnl, uv], c_args: lively)
director = declare_dependency(link_with: director_lib, dependencies: [base, child, config, monitor, problem, takeover, mnl, uv], include_directories: inc)
