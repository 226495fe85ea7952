cgroup_lib = static_library('supervisor_cgroup', 'cgroup.c', include_directories: inc, dependencies: base)

commands += {'havend': {
  'sources': files('core_process.c', 'daemon.c', 'detach.c', 'forced_release.c', 'reexec.c', 'setup.c', 'supervisor.c',
                   'watchdog.c'),
  'c_args': release,
  'link_with': [state_lib, cgroup_lib],
  'dependencies': [base, vip],
}}

# Keeps havend's shared memory while the node is detached.
helpers += {'haven-detached': {
  'sources': files('fd_holder_main.c'),
}}

# Silences the groups' programs while all of havend hangs.
helpers += {'haven-sentinel': {
  'sources': files('sentinel_main.c'),
  'dependencies': [base, child_blocking, declare_dependency(include_directories: lib_inc)],
}}
