test('director-plan', executable('director-plan', 'plan_test.c', dependencies: [director, config, cmocka]))
test('director-ldirectord', executable('director-ldirectord', 'ldirectord_test.c', dependencies: [director, cmocka]))
test('director-farm', executable('director-farm', 'farm_test.c', dependencies: [director, cmocka]))
test('director-standby', executable('director-standby', 'standby_test.c', dependencies: [director, cmocka]))
test('director-sync', executable('director-sync', 'sync_test.c', dependencies: [director, cmocka],
     c_args: '-DSAMPLES="@0@"'.format(meson.current_source_dir())))
test('director-keep', executable('director-keep', 'keep_test.c', dependencies: [director, cmocka]))
test('director-table', executable('director-table', 'table_test.c', 'random_table.c', dependencies: [director, cmocka]))
# tests/guest runs this one where there is a kernel with IPVS
director_kernel = executable('director-kernel', 'kernel_test.c', 'random_table.c', dependencies: [director, cmocka])
test('director-kernel', director_kernel)
test('director-loopback', executable('director-loopback', 'loopback_test.c', dependencies: [director, cmocka]))
test('director-nft', executable('director-nft', 'nft_test.c', dependencies: [director, cmocka]))
# what Debian's ldirectord made of the files that tests/guest feeds it
test('director-ldirectord-recorded', executable('director-ldirectord-recorded', 'ldirectord_recorded_test.c',
     c_args: '-DRECORDED="@0@"'.format(meson.project_source_root() / 'tests/guest/ldirectord'), dependencies: [director, jansson, cmocka]))
# and what it reads in small files made by chance, where it is installed
test('director-ldirectord-beside', find_program('beside_ldirectord.py'),
     args: [executable('ldirectord-dump', 'ldirectord_dump.c', dependencies: [director]),
            files('../../../guest/ldirectord/dump.pl')])
test('director-perl', executable('director-perl', 'perl_test.c', dependencies: [base, cmocka]))
