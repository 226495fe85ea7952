# Real machines in network namespaces, real faults. `meson test --suite lab`, as root.
lab_tools = []
foreach tool : ['nodeinit', 'noderun', 'asker', 'echo', 'watcher', 'prober', 'register']
  lab_tools += executable('lab-' + tool, tool + '.c', build_by_default: get_option('tests'))
endforeach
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
                        dependencies: [main_dep, cluster, config, heartbeat, takeover, resource, monitor, watch, alert, disk, fence, pill, api])

lab_env = environment()
lab_env.set('HAVEN_BUILD', meson.project_build_root())
lab_env.set('PYTHONDONTWRITEBYTECODE', '1')

# Files run beside each other: they wait more than they work, and know nothing of each other. The longest begin first.
lab_files = ['services', 'ready_fencing', 'copies', 'gluster', 'gluster_options', 'gluster_volumes', 'databases', 'data_postgresql', 'postgresql_keep', 'postgresql_settings', 'postgresql_configurations', 'postgresql_storm', 'etcd', 'join', 'mirror', 'mirror_busy', 'mirror_commands', 'mirror_cost', 'mirror_deep', 'mirror_deleted', 'mirror_hosting', 'mirror_large', 'mirror_losses', 'mirror_verify', 'mirror_settings', 'mirror_storm', 'data_mariadb', 'data_mariadb_hand',
             'data_mariadb_loss', 'mariadb_configurations', 'mariadb_settings',
             'mariadb_sessions', 'postgresql_probe', 'mariadb_page', 'database_roles', 'database_retries', 'mariadb_storm', 'ocf', 'orders',
             'kinds', 'promotable', 'witness', 'watch', 'storm', 'changeover', 'agents_examples', 'rotate', 'alerts', 'ready_monitoring', 'deaths', 'disk',
             'import', 'quickstart', 'full_disk', 'balance', 'databases_page', 'life', 'checks', 'web', 'farm', 'gate', 'links', 'messages', 'addresses',
             'apply', 'lab_itself', 'networks', 'virtual_mac', 'address_link', 'director', 'director_hooks', 'keys', 'members', 'upgrade', 'filesystem', 'shared_forms', 'fence', 'fence_plugins', 'unfence', 'locks', 'lock_cgroups', 'forms', 'groups', 'group_policies', 'migration', 'libvirt', 'maintenance', 'many', 'applications',
             'database_operations', 'database_guides', 'database_frozen', 'postgresql_history',
             'bgp',
             'serial', 'udp_kinds', 'pace', 'reload', 'resource_safety', 'shutdown', 'detach', 'freeze', 'restart_cost', 'nfsv3', 'not_yet', 'realserver', 'ready_directors', 'ready_addresses', 'ready_programs', 'check_users', 'vanished', 'journal', 'problems', 'containers', 'crashes',
             'jobs', 'secrets', 'waiting', 'apply_outcomes', 'web_access', 'web_operations',
             'ready_arbiter', 'ready_storage', 'ready_links', 'ready_cluster', 'ready_verified', 'data_copy', 'postgresql_layout', 'slow_disks', 'replica_classes', 'cloud', 'cloud_clients', 'cloud_guides', 'cloud_storm']
lab_first = 100
foreach name : lab_files
  test('lab-' + name, find_program('run'), args: meson.current_source_dir() / 'test_' + name + '.py', suite: 'lab',
       env: lab_env, timeout: 3000, depends: lab_tools, priority: lab_first)
  lab_first = lab_first - 1
endforeach

# Some of them once more, with what packaging/newer-servers brings
newer_env = lab_env # a copy
newer_env.set('HAVEN_SERVERS', meson.project_build_root() / 'newer/bin')
newer = []
foreach which : ['data_postgresql.py', 'copies.py::test_a_power_cut_loses_no_acknowledged_row',
                 'kinds.py::test_a_real_server[postgresql]', 'kinds.py::test_a_real_server[redis]']
  newer += meson.current_source_dir() / 'test_' + which
endforeach
test('lab-newer', find_program('run'), args: newer, suite: 'lab', env: newer_env, timeout: 1200, depends: lab_tools, priority: 95)
