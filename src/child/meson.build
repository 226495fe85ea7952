child_lib = static_library('child', 'account.c', 'beside.c', 'birth.c', 'child.c', 'contained.c', 'ordinary.c', 'supervised.c', dependencies: [base, uv], include_directories: inc, c_args: release)
child = declare_dependency(link_with: child_lib, dependencies: [base, uv], include_directories: inc)

# In those of havend's programs that read what strangers say.
sandbox_lib = static_library('sandbox', 'sandbox.c', include_directories: inc)

# In every program that havend starts.
helper_lib = static_library('helper', 'helper.c', c_args: release)
