heartbeat_samples = static_library('message-sample', 'message_sample.c', link_with: cluster_sample, dependencies: [heartbeat, cmocka])
heartbeat_golden = '-DGOLDEN="@0@"'.format(meson.current_source_dir() / 'golden')

test('heartbeat-packet', executable('test-heartbeat-packet', 'packet_test.c', link_with: heartbeat_samples,
                                    c_args: heartbeat_golden, dependencies: [heartbeat, cmocka]))
test('heartbeat-inquiry', executable('test-heartbeat-inquiry', 'inquiry_test.c', dependencies: [heartbeat, cmocka]))
test('heartbeat-window', executable('test-heartbeat-window', 'window_test.c', dependencies: [heartbeat, cmocka]))
test('heartbeat-key', executable('test-heartbeat-key', 'key_test.c', dependencies: [heartbeat, cmocka]))
test('heartbeat-voting-key', executable('test-heartbeat-voting-key', 'voting_key_test.c', dependencies: [heartbeat, cmocka]))
test('heartbeat-key-choice', executable('test-heartbeat-key-choice', 'key_choice_test.c', dependencies: [heartbeat, cmocka]))
test('heartbeat-transport', executable('test-heartbeat-transport', 'transport_test.c', link_with: heartbeat_samples,
                                       dependencies: [heartbeat, config, cmocka]))
benchmark('heartbeat-cost', executable('bench-heartbeat-transport', 'transport_bench.c', link_with: heartbeat_samples,
                                       dependencies: [heartbeat, config]))
test('heartbeat-frame', executable('test-heartbeat-frame', 'frame_test.c', dependencies: [heartbeat, cmocka]))
test('heartbeat-serial', executable('test-heartbeat-serial', 'serial_test.c', link_with: heartbeat_samples,
                                    dependencies: [heartbeat, config, cmocka]))
test('heartbeat-readiness-formats', executable('test-heartbeat-readiness-formats', 'readiness_formats_test.c', link_with: heartbeat_samples,
                                               c_args: heartbeat_golden, dependencies: [heartbeat, cmocka]))
