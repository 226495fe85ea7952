test('data-talk', executable('test-data-talk', 'talk_test.c', dependencies: [data_talk, cmocka]))
test('data-memory', executable('test-data-memory', 'memory_test.c', dependencies: [data_talk, cmocka]))
test('data-pause-file', executable('test-data-pause-file', 'pause_file_test.c', '../../../src/data/pause.c', dependencies: [data_talk, cmocka]))
if pq.found()
  test('data-postgresql', executable('test-data-postgresql', 'postgresql_test.c', '../../../src/data/postgresql/place.c', '../../../src/data/postgresql/hba.c',
                                     '../../../src/data/postgresql/conf.c',
                                     '../../../src/data/postgresql/slots.c', '../../../src/data/postgresql/wait.c',
                                     '../../../src/data/postgresql/archive.c', '../../../src/data/postgresql/files.c', '../../../src/data/postgresql/keep.c',
                                     '../../../src/data/postgresql/wal.c', '../../../src/data/postgresql/warnings.c',
                                     dependencies: [child_blocking, data_talk, cmocka, pq.as_system()]))
  test('data-postgresql-marks', executable('test-data-postgresql-marks', 'postgresql_marks_test.c', '../../../src/data/postgresql/files.c',
                                           '../../../src/data/postgresql/keep.c', '../../../src/data/postgresql/unlogged.c',
                                           '../../../src/data/postgresql/wal.c', dependencies: [data_talk, cmocka, pq.as_system()]))
  test('data-postgresql-files', executable('test-data-postgresql-files', 'postgresql_files_test.c',
                                           '../../../src/data/postgresql/conf.c', '../../../src/data/postgresql/delay.c',
                                           '../../../src/data/postgresql/files.c', '../../../src/data/postgresql/hba.c',
                                           '../../../src/data/postgresql/keep.c', '../../../src/data/postgresql/layout.c',
                                           '../../../src/data/postgresql/overrides.c', '../../../src/data/postgresql/settings.c',
                                           '../../../src/data/postgresql/user_slots.c', '../../../src/data/postgresql/wal.c',
                                           '../../../src/data/postgresql/warnings.c',
                                           dependencies: [data_talk, cmocka, pq.as_system()]))
endif
if mariadb.found()
  test('data-mariadb-marks', executable('test-data-mariadb-marks', 'mariadb_marks_test.c', '../../../src/data/mariadb/binlog.c',
                                        '../../../src/data/mariadb/crash.c', '../../../src/data/mariadb/files.c', '../../../src/data/mariadb/gtid.c',
                                        '../../../src/data/mariadb/keep.c', '../../../src/data/mariadb/tables.c',
                                        dependencies: [data_talk, cmocka, mariadb.as_system()]))
  test('data-mariadb', executable('test-data-mariadb', 'mariadb_test.c', '../../../src/data/mariadb/binlog.c', '../../../src/data/mariadb/gtid.c',
                                  '../../../src/data/mariadb/files.c', '../../../src/data/mariadb/tables.c',
                                  dependencies: [data_talk, cmocka]))
endif
test('data-drbd', executable('test-data-drbd', 'drbd_test.c', '../../../src/data/drbd/file.c', '../../../src/data/drbd/keep.c', '../../../src/data/drbd/plan.c', '../../../src/data/drbd/state.c',
                             '../../../src/data/drbd/volume.c', dependencies: [data_talk, cmocka]))
