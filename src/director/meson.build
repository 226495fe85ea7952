director_lib = static_library('director', 'change.c', 'director.c', 'director_checks.c', 'director_manners.c', 'farm.c', 'forwarding.c', 'hooks.c', 'keep.c',
                              'loopback.c', 'own.c', 'places.c', 'plan.c', 'plan_files.c', 'problems.c', 'standby.c', 'table.c',
                              'ipvs/attributes.c', 'ipvs/backend.c', 'ipvs/ipvs.c', 'ipvs/settings.c', 'ipvs/sync.c',
                              'ldirectord/check.c', 'ldirectord/free.c', 'ldirectord/ldirectord.c', 'ldirectord/plan.c',
                              'ldirectord/server.c', 'ldirectord/take.c', 'ldirectord/take_section.c',
                              'nft/backend.c', 'nft/digest.c', 'nft/events.c', 'nft/job.c', 'nft/name.c', 'nft/slots.c', 'nft/text.c', 'nft/wire.c',
                              dependencies: [base, child, config, monitor, problem, takeover, mnl, uv], c_args: lively)
director = declare_dependency(link_with: director_lib, dependencies: [base, child, config, monitor, problem, takeover, mnl, uv], include_directories: inc)
