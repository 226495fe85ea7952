test('watch-board', executable('test-watch-board', 'board_test.c', dependencies: [watch, cmocka]))
test('watch-watch', executable('test-watch-watch', 'watch_test.c', 'story.c', dependencies: [watch, cmocka]))
test('watch-mark', executable('test-watch-mark', 'mark_test.c', dependencies: [watch, cmocka]))
test('watch-blind', executable('test-watch-blind', 'blind_test.c', 'story.c', dependencies: [watch, cmocka]))
test('watch-depends', executable('test-watch-depends', 'depends_test.c', 'story.c', dependencies: [watch, cmocka]))
test('watch-problem-record', executable('test-watch-problem-record', 'problem_record_test.c', link_with: cluster_sample,
                                        c_args: '-DGOLDEN="@0@"'.format(meson.current_source_dir() / 'golden'),
                                        dependencies: [watch, cluster, problem, cmocka]))
test('watch-check-record', executable('test-watch-check-record', 'check_record_test.c', dependencies: [watch, cmocka]))
test('watch-incident', executable('test-watch-incident', 'incident_test.c', link_with: cluster_sample,
                                  c_args: '-DGOLDEN="@0@"'.format(meson.current_source_dir() / 'golden'),
                                  dependencies: [alert, cluster, cmocka]))
