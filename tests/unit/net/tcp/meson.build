test('tcp-stream', executable('test-tcp-stream', 'stream_test.c', link_with: cluster_sample, dependencies: [tcp, cmocka],
                              c_args: '-DGOLDEN="@0@"'.format(meson.current_source_dir() / 'golden')))
