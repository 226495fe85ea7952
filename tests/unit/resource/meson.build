resource_fake_data = executable('resource-fake-data', 'fake_data.c', include_directories: inc, dependencies: [base, data_talk])
resource_stage = static_library('resource-stage', 'stage.c', 'fake_takeover.c', include_directories: inc,
                                c_args: ['-DGUARD="@0@"'.format(haven_guard.full_path()),
                                         '-DFAKE_DATA="@0@"'.format(resource_fake_data.full_path())],
                                dependencies: [uv, cmocka, base])

foreach subject : ['copy', 'group', 'maintenance', 'process', 'reload', 'script', 'service']
  test('resource-' + subject,
       executable('test-resource-' + subject, 'test_' + subject + '.c', include_directories: inc,
                  c_args: ['-DSYSTEMD_STAGE="@0@"'.format(meson.current_source_dir() / 'systemd_stage.sh')],
                  link_with: resource_stage, dependencies: [resource, base, cmocka]),
       depends: [haven_guard, resource_fake_data], timeout: 60)
endforeach
