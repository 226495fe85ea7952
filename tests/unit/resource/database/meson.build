test('data-talk', executable('test-data-talk', 'talk_test.c', dependencies: [data_ipc, cmocka]))
test('data-memory', executable('test-data-memory', 'memory_test.c', dependencies: [data_ipc, cmocka]))
test('data-pause-file', executable('test-data-pause-file', 'pause_file_test.c', '../../../../src/database/replay_pause.c', dependencies: [data_ipc, cmocka]))
if pq.found()
  test('data-postgresql', executable('test-data-postgresql', 'postgresql_test.c', '../../../../src/database/postgresql/installation.c', '../../../../src/database/postgresql/config/hba.c',
                                     '../../../../src/database/postgresql/config/parser.c',
                                     '../../../../src/database/postgresql/replication/slots.c', '../../../../src/database/postgresql/replication/synchronous.c',
                                     '../../../../src/database/postgresql/storage/wal_archive.c', '../../../../src/database/postgresql/storage/files.c', '../../../../src/database/postgresql/storage/preserve_data.c',
                                     '../../../../src/database/postgresql/storage/wal.c', '../../../../src/database/postgresql/warnings.c',
                                     dependencies: [child_blocking, data_ipc, cmocka, pq.as_system()]))
  test('data-postgresql-marks', executable('test-data-postgresql-marks', 'postgresql_marks_test.c', '../../../../src/database/postgresql/storage/files.c',
                                           '../../../../src/database/postgresql/storage/preserve_data.c', '../../../../src/database/postgresql/storage/unlogged_stash.c',
                                           '../../../../src/database/postgresql/storage/wal.c', dependencies: [data_ipc, cmocka, pq.as_system()]))
  test('data-postgresql-files', executable('test-data-postgresql-files', 'postgresql_files_test.c',
                                           '../../../../src/database/postgresql/config/parser.c', '../../../../src/database/postgresql/replication/apply_delay.c',
                                           '../../../../src/database/postgresql/storage/files.c', '../../../../src/database/postgresql/config/hba.c',
                                           '../../../../src/database/postgresql/storage/preserve_data.c', '../../../../src/database/postgresql/storage/layout.c',
                                           '../../../../src/database/postgresql/config/overrides.c', '../../../../src/database/postgresql/config/settings.c',
                                           '../../../../src/database/postgresql/replication/user_slots.c', '../../../../src/database/postgresql/storage/wal.c',
                                           '../../../../src/database/postgresql/warnings.c', '../../../../src/database/tls/certificate.c',
                                           dependencies: [data_ipc, cmocka, libcrypto, pq.as_system()]))
endif
if mariadb.found()
  # The other functions of these files need the rest of haven-data, so the linker must drop them.
  test('data-mariadb-marks', executable('test-data-mariadb-marks', 'mariadb_marks_test.c', '../../../../src/database/mysql_family/replication/binlog.c',
                                        '../../../../src/database/mysql_family/crash_detection.c', '../../../../src/database/mysql_family/directory.c', '../../../../src/database/mysql_family/replication/gtid.c',
                                        '../../../../src/database/mysql_family/clone/preserve_data.c', '../../../../src/database/mariadb/table_scan.c',
                                        '../../../../src/database/mysql_family/outside_run.c', '../../../../src/database/mariadb/recovery.c',
                                        '../../../../src/database/mariadb/replication/history.c', '../../../../src/database/mariadb/replication/local_gtids.c',
                                        '../../../../src/database/mysql_family/replication/maintenance.c', '../../../../src/database/mysql_family/config/validate.c',
                                        '../../../../src/database/disk_space.c',
                                        dependencies: [child_blocking, data_ipc, cmocka, mariadb.as_system()],
                                        c_args: '-ffunction-sections', link_args: '-Wl,--gc-sections'))
  test('data-delays', executable('test-data-delays', 'delays_test.c', dependencies: [data_ipc, cmocka, mariadb.as_system()],
                                 c_args: '-ffunction-sections', link_args: '-Wl,--gc-sections'))
  test('data-mariadb', executable('test-data-mariadb', 'mariadb_test.c', '../../../../src/database/mysql_family/replication/binlog.c', '../../../../src/database/mysql_family/replication/gtid.c',
                                  '../../../../src/database/mysql_family/directory.c', '../../../../src/database/mariadb/table_scan.c',
                                  dependencies: [data_ipc, cmocka]))
endif
test('data-mysql', executable('test-data-mysql', 'mysql_test.c', '../../../../src/database/mysql/binlog.c', '../../../../src/database/mysql/gtid.c',
                              '../../../../src/database/mysql/persisted.c', '../../../../src/database/mysql/table_scan.c',
                              '../../../../src/database/mysql_family/directory.c', dependencies: [data_ipc, cmocka]))
test('data-drbd', executable('test-data-drbd', 'drbd_test.c', '../../../../src/database/drbd/resource_file.c', '../../../../src/database/drbd/snapshot.c', '../../../../src/database/drbd/plan.c', '../../../../src/database/drbd/parse_state.c',
                             '../../../../src/database/drbd/lvm_volume.c', dependencies: [data_ipc, cmocka]))
