# The table in tests/formats/README.md, and the tests that read the samples beside it.
test('formats-table', pytest, args: ['-q', '-p', 'no:cacheprovider', files('table_test.py')], timeout: 300)

recording_dependencies = [base, cmocka, jansson, sodium]
recording = declare_dependency(
  link_with: static_library('recording', 'recording.c', dependencies: recording_dependencies,
                            c_args: '-DSAMPLES="@0@"'.format(meson.project_source_root() / 'tests/formats')),
  dependencies: recording_dependencies, include_directories: ['.', inc])

# A function that a test defines takes precedence over the one in a library.
replaces = {'link_args': '-Wl,--allow-multiple-definition'}
# The other functions of these sources need the rest of haven-data, so the linker must drop them.
drops = {'c_args': '-ffunction-sections', 'link_args': '-Wl,--gc-sections'}
core_lib = static_library('core-objects', objects: haven_core.extract_all_objects(recursive: false))
format_tests = {
  'alerts': {'dependencies': [alert, heartbeat, watch]},
  'checker': replaces + {'dependencies': [monitor]},
  'cluster': {'dependencies': [heartbeat, state]},
  'control': {'dependencies': [api, libhaven_dep]},
  'core': replaces + {'dependencies': helpers['haven-core']['dependencies'], 'link_with': core_lib},
  'database': drops + {
    'dependencies': [data_ipc],
    'sources': ['../../../src/database/drbd/handler_socket.c', '../../../src/database/mariadb/clone/encrypted_stream.c',
                '../../../src/database/replay_target.c'],
  },
  'helpers': {'dependencies': [director, disk_format]},
  'join': {'dependencies': [join]},
}
if is_variable('mirror_lib')
  format_tests += {'admin': {'dependencies': [admin]}, 'mirror': {'dependencies': [heartbeat, mirror]}}
endif
if mariadb.found()
  format_tests += {'mysql': drops + {
    'dependencies': [data_ipc, mariadb.as_system()],
    'sources': ['../../../src/database/mysql/scheduled_events.c', '../../../src/database/mysql_family/data_directory.c'],
  }}
endif
foreach name, arguments : format_tests
  test('formats-' + name, executable('test-formats-' + name, name + '_test.c',
                                     kwargs: arguments + {'dependencies': [recording, arguments['dependencies']]}))
endforeach
