# meson setup -Dfuzz=true -Db_sanitize=address,undefined -Db_lundef=false with CC=clang-22; then fuzz-NAME CORPUS
if get_option('fuzz')
  checks_read = declare_dependency(sources: '../../src/monitor/check/types/dns_answer.c', dependencies: [monitor, cc.find_library('resolv')])
  http_read = declare_dependency(sources: ['../../src/monitor/check/types/http/response_parser.c', '../../src/monitor/check/types/http/url.c'], dependencies: monitor)
  radius_read = declare_dependency(sources: '../../src/monitor/check/types/radius_packet.c', dependencies: [monitor, libcrypto])
  trap_read = declare_dependency(sources: '../../src/monitor/check/types/trap_parser.c', dependencies: monitor)
  fuzz_dependencies = {'board': alert, 'check': checks_read, 'config': config, 'data': data_ipc, 'disk': pill, 'frame': heartbeat, 'ldirectord': director, 'packet': heartbeat, 'radius': radius_read, 'redis': monitor,
                'file_tree': file_tree, 'http': http_read, 'sip': monitor, 'tcp': tcp, 'trap': trap_read}

  foreach name, room : fuzz_dependencies
    executable('fuzz-' + name, 'fuzz_' + name + '.c', link_args: '-fsanitize=fuzzer', dependencies: room)
  endforeach
endif
