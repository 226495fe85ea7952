# What the checker, the objects that it loads and the programs of single looks have in common.
looking_lib = static_library('looking', 'icmp_socket.c', 'protocol.c', 'reason.c', 'check_map.c', 'check_health.c', 'types/common/probe_util.c', 'types/common/pattern_cache.c',
                             'types/common/udp_request.c', 'types/redis_protocol.c', 'types/sip_response.c', dependencies: base, include_directories: inc,
                             gnu_symbol_visibility: 'hidden')
monitor_lib = static_library('monitor', 'checker.c', 'checker_state_file.c', 'pinger.c', link_with: looking_lib,
                             dependencies: [base, child, config_check, uv, jansson], include_directories: inc)
monitor = declare_dependency(link_with: [monitor_lib, looking_lib], dependencies: [base, child, config_check, uv, jansson],
                             include_directories: inc)
