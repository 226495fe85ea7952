situations = static_library('situations', 'situations.c', include_directories: inc, dependencies: [base])

test('api-view', executable('api-view-test', 'view_text_test.c', link_with: situations,
                            c_args: '-DGOLDEN_DIR="@0@"'.format(meson.current_source_dir() / 'golden'),
                            dependencies: [view, cmocka]))
test('api-journal', executable('api-journal-test', 'journal_test.c', dependencies: [api, cmocka]))
test('api-request', executable('api-request-test', 'request_test.c', dependencies: [api, cmocka]))
test('api-server', executable('api-server-test', 'server_test.c', link_with: situations,
                              c_args: '-DHAVEN_VERSION="@0@"'.format(meson.project_version()),
                              dependencies: [api, cmocka]), timeout: 180)
test('api-reference', pytest, args: ['-q', '-p', 'no:cacheprovider', files('reference_test.py')])
test('cli-join', executable('cli-join-test', 'join_test.c', dependencies: [join, cmocka]))
test('cli-join-files', executable('cli-join-files-test', 'join_files_test.c', join_file_sources,
                                  dependencies: [join, child_blocking, transfer, cmocka]))
rules = executable('haven-rules', 'rules.c', dependencies: [firewall])
test('cli-firewall', pytest, args: ['-q', '-p', 'no:cacheprovider', files('firewall_test.py')], depends: rules,
     env: {'HAVEN_RULES': rules.full_path(), 'HAVEN_GOLDEN': meson.current_source_dir() / 'golden'})

fake_havend = executable('fake-havend', 'fake_havend.c', link_with: situations, dependencies: [api])
test('cli-haven', pytest, args: ['-q', '-p', 'no:cacheprovider', files('haven_test.py', 'haven_day_test.py', 'haven_freeze_test.py', 'haven_health_test.py', 'haven_json_test.py', 'haven_version_test.py')],
     depends: [haven, fake_havend], timeout: 180, suite: 'costly',
     env: {'HAVEN': haven.full_path(), 'HAVEN_FAKE': fake_havend.full_path(),
           'HAVEN_GOLDEN': meson.current_source_dir() / 'golden', 'HAVEN_VERSION': meson.project_version(),
           'HAVEN_REVISION_H': revision_h.full_path(),
           'HAVEN_COMPLETION': meson.project_source_root() / 'packaging' / 'completion' / 'haven.bash',
           'HAVEN_MAN': meson.project_source_root() / 'man' / 'haven.8.scd'})

# Exit status 77 counts as skipped.
test('alert-rules', find_program('sh'),
     args: ['-c', 'command -v promtool >/dev/null || exit 77; exec promtool test rules "$0"', files('alert_rules_test.yml')])
if microhttpd.found()
  test('web-replica-health', executable('test-web-replica-health', 'replica_health_test.c', '../../../src/tools/web/health.c',
                                        dependencies: [base, jansson, microhttpd, cmocka]))
endif
