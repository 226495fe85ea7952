test('data-talk', executable('test-data-talk', 'talk_test.c', dependencies: [data_ipc, cmocka]))
test('data-memory', executable('test-data-memory', 'memory_test.c', dependencies: [data_ipc, cmocka]))
test('data-pause-file', executable('test-data-pause-file', 'pause_file_test.c', '../../../../src/resource/database/replay_pause.c', dependencies: [data_ipc, cmocka]))
if pq.found()
  test('data-postgresql', executable('test-data-postgresql', 'postgresql_test.c', '../../../../src/resource/database/postgresql/installation.c', '../../../../src/resource/database/postgresql/config/hba.c',
                                     '../../../../src/resource/database/postgresql/config/parser.c',
                                     '../../../../src/resource/database/postgresql/replication/slots.c', '../../../../src/resource/database/postgresql/replication/synchronous.c',
                                     '../../../../src/resource/database/postgresql/storage/wal_archive.c', '../../../../src/resource/database/postgresql/storage/files.c', '../../../../src/resource/database/postgresql/storage/preserve_data.c',
                                     '../../../../src/resource/database/postgresql/storage/wal.c', '../../../../src/resource/database/postgresql/warnings.c',
                                     dependencies: [child_blocking, data_ipc, cmocka, pq.as_system()]))
  test('data-postgresql-marks', executable('test-data-postgresql-marks', 'postgresql_marks_test.c', '../../../../src/resource/database/postgresql/storage/files.c',
                                           '../../../../src/resource/database/postgresql/storage/preserve_data.c', '../../../../src/resource/database/postgresql/storage/unlogged_stash.c',
                                           '../../../../src/resource/database/postgresql/storage/wal.c', dependencies: [data_ipc, cmocka, pq.as_system()]))
  test('data-postgresql-files', executable('test-data-postgresql-files', 'postgresql_files_test.c',
                                           '../../../../src/resource/database/postgresql/config/parser.c', '../../../../src/resource/database/postgresql/replication/apply_delay.c',
                                           '../../../../src/resource/database/postgresql/storage/files.c', '../../../../src/resource/database/postgresql/config/hba.c',
                                           '../../../../src/resource/database/postgresql/storage/preserve_data.c', '../../../../src/resource/database/postgresql/storage/layout.c',
                                           '../../../../src/resource/database/postgresql/config/overrides.c', '../../../../src/resource/database/postgresql/config/settings.c',
                                           '../../../../src/resource/database/postgresql/replication/user_slots.c', '../../../../src/resource/database/postgresql/storage/wal.c',
                                           '../../../../src/resource/database/postgresql/warnings.c',
                                           dependencies: [data_ipc, cmocka, pq.as_system()]))
endif
if mariadb.found()
  test('data-mariadb-marks', executable('test-data-mariadb-marks', 'mariadb_marks_test.c', '../../../../src/resource/database/mysql_family/replication/binlog.c',
                                        '../../../../src/resource/database/mysql_family/crash_detection.c', '../../../../src/resource/database/mysql_family/directory.c', '../../../../src/resource/database/mysql_family/replication/gtid.c',
                                        '../../../../src/resource/database/mysql_family/clone/preserve_data.c', '../../../../src/resource/database/mariadb/table_scan.c',
                                        '../../../../src/resource/database/mysql_family/outside_run.c', '../../../../src/resource/database/mariadb/recovery.c',
                                        '../../../../src/resource/database/mariadb/replication/history.c', '../../../../src/resource/database/mysql_family/config/validate.c',
                                        dependencies: [child_blocking, data_ipc, cmocka, mariadb.as_system()]))
  test('data-mariadb', executable('test-data-mariadb', 'mariadb_test.c', '../../../../src/resource/database/mysql_family/replication/binlog.c', '../../../../src/resource/database/mysql_family/replication/gtid.c',
                                  '../../../../src/resource/database/mysql_family/directory.c', '../../../../src/resource/database/mariadb/table_scan.c',
                                  dependencies: [data_ipc, cmocka]))
endif
test('data-mysql', executable('test-data-mysql', 'mysql_test.c', '../../../../src/resource/database/mysql/binlog.c', '../../../../src/resource/database/mysql/gtid.c',
                              '../../../../src/resource/database/mysql/persisted.c', '../../../../src/resource/database/mysql/table_scan.c',
                              '../../../../src/resource/database/mysql_family/directory.c', dependencies: [data_ipc, cmocka]))
test('data-drbd', executable('test-data-drbd', 'drbd_test.c', '../../../../src/resource/database/drbd/resource_file.c', '../../../../src/resource/database/drbd/snapshot.c', '../../../../src/resource/database/drbd/plan.c', '../../../../src/resource/database/drbd/parse_state.c',
                             '../../../../src/resource/database/drbd/lvm_volume.c', dependencies: [data_ipc, cmocka]))
