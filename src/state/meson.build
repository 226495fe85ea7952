# The code that havend, haven-core and the tools share.
state_lib = static_library(
  'state', 'connection.c', 'daemon_status.c', 'options.c', 'paths.c', 'shared_state.c', 'state_file.c', 'supervisor_ipc.c',
  include_directories: inc, c_args: [release, '-DHAVEN_LIBEXECDIR="@0@"'.format(libexecdir)],
  dependencies: [base, base_headers, cluster, sodium])
state = declare_dependency(link_with: state_lib, include_directories: inc,
                              dependencies: [base, cluster, sodium])
