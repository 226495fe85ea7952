heartbeat_lib = static_library('heartbeat', 'frame.c', 'inquiry.c', 'key.c', 'key_choice.c', 'packet.c', 'packet_groups.c', 'relay.c', 'seal.c',
                               'serial.c', 'size_test.c', 'transport.c', 'tty.c', 'udp.c', 'udp_socket.c', 'window.c',
                               include_directories: inc, dependencies: [base, cluster, sodium, uv], c_args: lively)
heartbeat = declare_dependency(link_with: heartbeat_lib, include_directories: inc,
                               dependencies: [base, cluster, sodium, uv])
