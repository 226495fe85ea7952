heartbeat_lib = static_library('heartbeat', 'frame.c', 'witness_protocol.c', 'key.c', 'key_choice.c', 'packet.c', 'packet_groups.c', 'disk_relay.c', 'cipher.c',
                               'serial.c', 'size_test.c', 'transport.c', 'tty.c', 'udp.c', 'udp_socket.c', 'replay_window.c',
                               include_directories: inc, dependencies: [base, cluster, sodium, uv], c_args: lively)
heartbeat = declare_dependency(link_with: heartbeat_lib, include_directories: inc,
                               dependencies: [base, cluster, sodium, uv])
