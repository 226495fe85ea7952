# The code that haven-checker, its plugins and the probe helpers share.
probe_lib = static_library(
  'probe', 'check_health.c', 'check_map.c', 'icmp_socket.c', 'protocol.c', 'reason.c', 'types/redis_protocol.c', 'types/sip_response.c',
  'types/common/pattern_cache.c', 'types/common/probe_util.c', 'types/common/udp_request.c',
  dependencies: base, include_directories: inc, gnu_symbol_visibility: 'hidden')
monitor_lib = static_library('monitor', 'checker.c', 'pinger.c', link_with: probe_lib,
                             dependencies: [base, child, config_check, uv, jansson], include_directories: inc)
monitor = declare_dependency(link_with: [monitor_lib, probe_lib], dependencies: [base, child, config_check, uv, jansson],
                             include_directories: inc)

# Only haven-checker and its plugins parse the responses to health checks.
checker_sources = check_type_sources + files(
  'runner/command_host.c', 'runner/poller.c', 'runner/runner.c', 'runner/scheduled_check.c',
  'runner/timer_heap.c', 'runner/type_registry.c', 'types/icmp.c', 'types/mirror_lag.c', 'types/redis.c', 'types/sip.c',
  'types/tcp.c', 'types/trap.c', 'types/trap_parser.c', 'types/command/command.c', 'types/command/history.c', 'types/command/request.c',
  'types/common/tcp_request.c', '../../base/child/account.c')
checker_sources += files('types/http/builtin_client.c', 'types/http/evaluate.c', 'types/http/response_parser.c', 'types/http/url.c')
helpers += {'haven-checker': {
  'sources': checker_sources,
  'dependencies': [base, config_check, uv, cc.find_library('dl', required: false)],
  'link_with': [probe_lib, sandbox_lib],
}}

# Runs one probe of this machine, which may hang.
helpers += {'haven-look': {
  'sources': files('helpers/local_probe.c'),
  'dependencies': [systemd_headers, cc.find_library('dl', required: false)],
  'link_with': base_lib,
}}

# Runs one probe of a database server with its client library. Sanitizers would exceed the probe's address space limit.
probe_args = get_option('b_sanitize') == 'none' ? [] : ['-DSANITIZED']
foreach name, library : {'postgresql': pq, 'mysql': mariadb}
  if library.found()
    helpers += {'haven-look-' + name: {
      'sources': files('helpers/' + name + '.c', 'helpers/sql_probe.c'),
      'c_args': probe_args,
      'dependencies': [base, library.as_system()],
      'link_with': probe_lib,
    }}
  endif
endforeach

# The check types that need a library, by plugin: their sources and their dependencies.
probe_objects = {
  'curl': [['types/common/curl_loop.c', 'types/http/curl_client.c', 'types/http/evaluate.c', 'types/login.c'],
           [curl, libcrypto]],
  'dns': [['types/dns.c', 'types/dns_answer.c', 'runner/dns_loop.c', 'runner/host_lookup.c'], [cares, cc.find_library('resolv')]],
  'radius': [['types/radius.c', 'types/radius_packet.c'], [libcrypto]],
  'tls': [['types/redis_tls.c', 'types/tls.c', 'types/common/tls_session.c'], [openssl]],
}
foreach name, parts : probe_objects
  plugins += {'haven-check-' + name: {
    'sources': files(parts[0]),
    'dependencies': [base, uv.partial_dependency(compile_args: true, includes: true)] + parts[1],
    'link_with': probe_lib,
    'gnu_symbol_visibility': 'hidden',
  }}
endforeach
