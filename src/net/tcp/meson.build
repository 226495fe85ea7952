# haven-tcp tracks and resets the TCP connections of virtual IPs. haven-core uses only ipc.h.
tcp_lib = static_library('tcp', 'alias.c', 'link.c', 'scan.c', 'segment.c', 'stream.c', 'table.c', 'tap.c', 'tracker.c',
                         include_directories: inc, dependencies: [base, heartbeat, mnl])
tcp = declare_dependency(link_with: tcp_lib, include_directories: inc, dependencies: [base, heartbeat, mnl])

helpers += {'haven-tcp': {'sources': files('main.c'), 'dependencies': tcp, 'link_with': sandbox_lib}}
