# Real machines in network namespaces, real faults. `meson test --suite lab`, as root.
lab_tools = []
foreach tool : ['nodeinit', 'noderun', 'asker', 'echo', 'watcher', 'prober', 'register']
  lab_tools += executable('lab-' + tool, tool + '.c', build_by_default: get_option('tests'))
endforeach
lab_tools += shared_library('lab-xstate', 'xstate.c', name_prefix: '', build_by_default: get_option('tests'))
alias_target('lab-tools', lab_tools) # the demo's, too
if not get_option('tests')
  subdir_done()
endif

lab_tools += shared_library('lab-wallclock', 'wallclock.c', name_prefix: '')
lab_tools += shared_library('lab-slowsync', 'slowsync.c', name_prefix: '')
lab_tools += shared_library('lab-watchdog', 'watchdog.c', name_prefix: '')
lab_tools += shared_library('lab-password-policy', 'password_policy.c', name_prefix: '')

# A release that knows more than this one: the very same core, but for what it says of itself.
lab_tools += executable('haven-core-next', 'next_release.c', objects: haven_core.extract_all_objects(recursive: false),
                        include_directories: inc,
                        dependencies: [state, cluster, config, heartbeat, vip, resource, monitor, watch, alert, disk, fence, pill, api])

lab_env = environment()
lab_env.set('HAVEN_BUILD', meson.project_build_root())
lab_env.set('PYTHONDONTWRITEBYTECODE', '1')

# Files run beside each other: they wait more than they work, and know nothing of each other. The longest begin first.
lab_files = [
  'explore/explore', 'resource/promotable_data', 'resource/promotable_databases', 'resource/services', 'quorum/ready_fencing',
  'resource/database/copies', 'net/cloud', 'resource/gluster', 'resource/gluster_options', 'resource/gluster_volumes',
  'resource/database/databases', 'resource/database/data_postgresql', 'resource/database/postgresql_keep',
  'resource/database/postgresql_settings', 'resource/database/postgresql_configurations', 'resource/database/postgresql_storm',
  'quorum/etcd', 'tools/join', 'resource/ready_storage', 'resource/mirror/mirror', 'resource/mirror/mirror_busy',
  'resource/mirror/mirror_commands', 'resource/mirror/mirror_cost', 'resource/mirror/mirror_deep', 'resource/mirror/mirror_deleted',
  'resource/mirror/mirror_hosting', 'resource/mirror/mirror_large', 'resource/mirror/mirror_losses', 'resource/mirror/mirror_verify',
  'resource/mirror/mirror_placement', 'resource/mirror/mirror_settings', 'resource/mirror/mirror_skipped', 'resource/mirror/mirror_storm',
  'cluster/ready_cluster', 'resource/database/data_mariadb', 'resource/database/data_mariadb_hand', 'resource/database/data_mariadb_loss',
  'resource/database/mariadb_configurations', 'resource/database/mariadb_settings', 'resource/database/mariadb_sessions',
  'resource/database/postgresql_probe', 'resource/database/mariadb_page', 'resource/database/database_roles',
  'resource/database/database_retries', 'resource/database/data_mariadb_history', 'resource/database/mariadb_three_nodes',
  'resource/database/mysql', 'resource/database/mysql_storm', 'resource/database/mysql_page', 'resource/database/mariadb_storm',
  'quorum/ready_arbiter', 'resource/ocf', 'cluster/orders', 'monitor/kinds', 'resource/promotable', 'quorum/lost_majority',
  'cluster/operator_waits', 'monitor/standby_drift', 'resource/database/database_packages', 'resource/database/database_operations',
  'resource/database/database_kept_data', 'resource/database/replica_classes', 'net/cloud_outages', 'net/bgp', 'monitor/standby_faults',
  'cluster/freeze', 'resource/ready_programs', 'tools/apply_mistakes', 'resource/database/planned_switchover',
  'resource/database/postgresql_fetch', 'cluster/shutdown', 'net/ready_addresses', 'net/cloud_clients', 'quorum/witness', 'monitor/watch',
  'cluster/storm', 'cluster/changeover', 'resource/agents_examples', 'tools/rotate', 'monitor/alerts', 'monitor/ready_monitoring',
  'cluster/deaths', 'quorum/disk', 'tools/import', 'tools/quickstart', 'tools/guides', 'cluster/full_disk', 'resource/director/balance',
  'resource/database/databases_page', 'cluster/life', 'monitor/checks', 'tools/web', 'resource/director/farm', 'net/gate', 'net/links',
  'tools/messages', 'net/addresses', 'net/address_removal', 'tools/apply', 'lab_itself', 'net/networks', 'net/virtual_mac',
  'net/address_link', 'resource/director/director', 'resource/director/director_hooks', 'net/keys', 'cluster/members', 'cluster/upgrade',
  'resource/filesystem', 'resource/shared_forms', 'quorum/fence', 'quorum/fence_plugins', 'quorum/unfence', 'cluster/locks',
  'cluster/lock_cgroups', 'tools/forms', 'cluster/groups', 'cluster/group_policies', 'cluster/migration', 'resource/libvirt',
  'cluster/maintenance', 'cluster/many', 'tools/applications', 'resource/database/database_upgrade', 'resource/database/database_guides',
  'resource/database/database_frozen', 'resource/database/postgresql_history', 'net/serial', 'monitor/local_services', 'net/routes',
  'tools/router', 'monitor/udp_kinds', 'cluster/pace', 'cluster/reload', 'resource/resource_safety', 'cluster/detach',
  'net/keep_connections', 'cluster/everywhere_services', 'cluster/restart_cost', 'resource/nfsv3', 'cluster/not_yet',
  'resource/director/realserver', 'resource/director/ready_directors', 'monitor/check_users', 'resource/vanished', 'tools/journal',
  'monitor/problems', 'cluster/containers', 'cluster/crashes', 'tools/jobs', 'tools/secrets', 'cluster/waiting', 'tools/apply_outcomes',
  'tools/web_access', 'tools/web_operations', 'net/ready_links', 'cluster/ready_verified', 'resource/database/data_copy',
  'resource/database/postgresql_layout', 'resource/database/postgresql_slots', 'cluster/recovery', 'cluster/notify',
  'resource/independent', 'tools/import_members', 'resource/mirror/mirror_quarantine', 'tools/edit', 'cluster/planned', 'cluster/growth',
  'resource/director/planned_servers', 'cluster/slow_disks', 'net/cloud_guides', 'net/cloud_storm', 'net/partial_network']
lab_first = 100
foreach file : lab_files
  name = fs.name(file)
  test('lab-' + name, find_program('run'), args: meson.current_source_dir() / fs.parent(file) / 'test_' + name + '.py', suite: 'lab',
       env: lab_env, timeout: 3000, depends: lab_tools, priority: lab_first)
  lab_first = lab_first - 1
endforeach

# Some of them once more, with what packaging/newer-servers brings
newer_env = lab_env # a copy
newer_env.set('HAVEN_SERVERS', meson.project_build_root() / 'newer/bin')
newer = []
foreach which : ['resource/database/test_data_postgresql.py', 'resource/database/test_copies.py::test_a_power_cut_loses_no_acknowledged_row',
                 'resource/database/test_postgresql_slots.py',
                 'resource/database/test_database_roles.py::test_an_error_that_follows_the_primary_does_not_move_it_back_and_forth',
                 'monitor/test_kinds.py::test_a_real_server[postgresql]', 'monitor/test_kinds.py::test_a_real_server[redis]']
  newer += meson.current_source_dir() + '/' + which
endforeach
test('lab-newer', find_program('run'), args: newer, suite: 'lab', env: newer_env, timeout: 2400, depends: lab_tools, priority: 95)

# The tests above use MySQL 8.4.
older_env = lab_env
older_env.set('HAVEN_MYSQL', '8.0')
test('lab-mysql-8.0', find_program('run'), args: meson.current_source_dir() / 'resource/database/test_mysql.py', suite: 'lab',
     env: older_env, timeout: 3000, depends: lab_tools, priority: 95)
