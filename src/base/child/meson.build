child_lib = static_library(
  'child', 'account.c', 'child.c', 'pre_exec.c', 'spawn.c', 'supervised.c', 'worker.c',
  dependencies: [base, uv], include_directories: inc, c_args: release)
child = declare_dependency(link_with: child_lib, dependencies: [base, uv], include_directories: inc)

# For programs that wait for their children. It does not need libuv.
child_blocking_lib = static_library('child_blocking', 'connect.c', 'run.c', dependencies: base, include_directories: inc, c_args: release)
child_blocking = declare_dependency(link_with: child_blocking_lib, dependencies: base, include_directories: inc)

# For the helpers that parse untrusted input.
sandbox_lib = static_library('sandbox', 'sandbox.c', include_directories: inc)

# For every helper; see bin/meson.build.
helper_lib = static_library('helper', 'version_check.c', c_args: release)
