resource_fake_data = executable('resource-fake-data', 'fake_data.c', include_directories: inc, dependencies: [base, data_ipc])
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

test('resource-notes-format',
     executable('test-resource-notes-format', 'notes_format_test.c', include_directories: inc,
                c_args: ['-DGOLDEN="@0@"'.format(meson.current_source_dir() / 'golden')],
                link_with: resource_stage, dependencies: [resource, recording]))

# The two tables that are compiled here take precedence over those in the libraries.
test('resource-new-type',
     executable('test-resource-new-type', 'test_new_type.c', 'marker/marker.c', 'marker/settings.c',
                resource_table_source, driver_table_source, c_args: '-DRESOURCE_LIST="resource_list_with_marker.def"',
                link_with: [resource_stage, config_files], dependencies: [resource, config, cmocka]))
