director_lib = static_library(
  'director', 'director.c', 'health_checks.c', 'hooks.c', 'lb_table.c', 'ldirectord_compat.c', 'local_addresses.c',
  'loopback_vip.c', 'plan.c', 'plan_files.c', 'problems.c', 'saved_state.c', 'server_farm.c', 'standby_table.c',
  'ipvs/backend.c', 'ipvs/connection_list.c', 'ipvs/ipvs.c', 'ipvs/persistence.c', 'ipvs/replies.c', 'ipvs/sync.c',
  'ldirectord/convert_checks.c', 'ldirectord/convert_plan.c', 'ldirectord/keywords.c', 'ldirectord/parse_address.c',
  'ldirectord/parser.c', 'nft/backend.c', 'nft/digest.c', 'nft/events.c', 'nft/job.c', 'nft/protocol.c', 'nft/ruleset.c', 'nft/slots.c',
  dependencies: [base, child, config, monitor, problem, vip, mnl, uv], c_args: optimize_sanitized)
director = declare_dependency(link_with: director_lib, dependencies: [base, child, config, monitor, problem, vip, mnl, uv], include_directories: inc)

# A separate program, so that only directors that use nftables load its library.
if nftables.found()
  helpers += {'haven-nft': {
    'sources': files('lb_table.c', 'local_addresses.c', 'nft/conntrack.c', 'nft/digest.c', 'nft/main.c',
                     'nft/protocol.c', 'nft/ruleset.c', 'nft/slots.c'),
    'dependencies': [base, jansson, mnl, nftables],
  }}
endif
