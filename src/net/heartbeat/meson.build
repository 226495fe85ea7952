heartbeat_lib = static_library(
  'heartbeat', 'cipher.c', 'disk_relay.c', 'frame.c', 'key.c', 'key_choice.c', 'packet.c', 'replay_window.c', 'serial.c',
  'size_test.c', 'transport.c', 'udp.c', 'voting_key.c', 'witness_protocol.c',
  include_directories: inc, dependencies: [base, cluster, sodium, uv], c_args: optimize_sanitized)
heartbeat = declare_dependency(link_with: heartbeat_lib, include_directories: inc,
                               dependencies: [base, cluster, sodium, uv])
