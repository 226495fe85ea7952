python3 = find_program('python3')
nginx = find_program('nginx', '/usr/sbin/nginx', required: false)

test('monitor-verdict', executable('test-monitor-verdict', 'test_verdict.c', dependencies: [monitor, cmocka]))
test('monitor-runner',
     executable('test-monitor-runner', 'test_runner.c', '../../../../src/monitor/check/runner/timer_heap.c', '../../../../src/monitor/check/runner/poller.c',
                dependencies: [monitor, cmocka]))
monitor_stage = static_library('monitor-stage', 'hostile.c', 'stage.c', dependencies: [monitor, cmocka])
test('monitor-checker',
     executable('test-monitor-checker', 'test_checker.c', link_with: monitor_stage, dependencies: [monitor, cmocka]),
     args: [haven_checker, python3.full_path(), files('hostile.py'), nginx.found() ? nginx.full_path() : ''],
     depends: haven_probes, timeout: 60)
test('monitor-still', executable('test-monitor-still', 'test_still.c', link_with: monitor_stage, dependencies: [monitor, cmocka]),
     args: haven_checker, depends: haven_probes, timeout: 60)
test('monitor-patience',
     executable('test-monitor-patience', 'test_patience.c', link_with: monitor_stage, dependencies: [monitor, cmocka]),
     args: [haven_checker, python3.full_path(), files('hostile.py')], depends: haven_probes, timeout: 120)
test('monitor-kinds',
     executable('test-monitor-kinds', 'test_kinds.c', c_args: probe_args, link_with: monitor_stage,
                dependencies: [monitor, cmocka]),
     args: [haven_checker, python3.full_path(), files('hostile.py')], depends: [haven_probes, haven_look_sql],
     timeout: 60)
test('monitor-ping', executable('test-monitor-ping', 'test_ping.c', dependencies: [monitor, cmocka]))
test('monitor-icmp-socket', executable('test-monitor-icmp-socket', 'test_icmp_socket.c', dependencies: [monitor, cmocka]))
test('monitor-commands',
     executable('test-monitor-commands', 'test_commands.c', link_with: [monitor_stage, sandbox_lib], dependencies: [monitor, cmocka]),
     args: [haven_checker, executable('stubborn', 'stubborn.c')], depends: haven_look, timeout: 90)
test('monitor-answers',
     executable('test-monitor-answers', 'test_answers.c', '../../../../src/monitor/check/types/radius_packet.c', dependencies: [monitor, libcrypto, cmocka]))
test('monitor-http',
     executable('test-monitor-http', 'test_http.c', '../../../../src/monitor/check/types/http/response_parser.c', '../../../../src/monitor/check/types/http/url.c',
                include_directories: inc, dependencies: [base, cmocka]))
test('monitor-percent', executable('test-monitor-percent', 'test_percent.c', include_directories: inc, dependencies: cmocka))
