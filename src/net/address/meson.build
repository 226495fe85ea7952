# The eBPF programs of the lease filter are embedded in haven-core. They use only UAPI headers and contain no build path, so that
# packages are reproducible.
clang = find_program('clang-22', 'clang')
# Debian keeps asm/*.h in a directory per architecture, which clang does not search for this target. Ask the C compiler.
asm_include = run_command('sh', '-c', '"$@" -M -include asm/types.h -xc /dev/null | grep -o "[^ ]*/asm/types.h"', 'sh', cc.cmd_array(),
                          check: true).stdout().split('/asm/types.h')[0]
gate_source = meson.current_source_dir() / 'lease_gate/gate.bpf.c'
# Meson would link a file whose name ends in .o.
gate_object = custom_target('gate.bpf', input: 'lease_gate/gate.bpf.c', output: 'gate.bpf', depfile: 'gate.bpf.d',
                            command: [clang, '-target', host_machine.endian() == 'big' ? 'bpfeb' : 'bpfel', '-mcpu=v3', '-O2', '-g',
                                      '-std=gnu23', '-Wall', '-Wextra', get_option('werror') ? ['-Werror'] : [],
                                      '-ffile-prefix-map=' + meson.project_build_root() + '=.',
                                      '-ffile-prefix-map=' + meson.project_source_root() + '=.',
                                      '-isystem', asm_include, '-MD', '-MF', '@DEPFILE@', '-MQ',
                                      '@OUTPUT@', '-c', gate_source, '-o', '@OUTPUT@'])
test('takeover-gate-path', find_program('sh'), args: ['-c', 'grep -cF "$1" "$2" | grep -qx 0', 'sh', meson.project_source_root(), gate_object])

vip_lib = static_library(
  'takeover', gate_object, 'acquire.c', 'address.c', 'announce.c', 'announce_schedule.c', 'conflict.c', 'keep.c',
  'lifetime.c', 'reachability.c', 'remove.c', 'routes.c', 'scheduler.c', 'select_interface.c', 'source_address.c',
  'tcp_reset.c', 'verify.c', 'vip.c', 'vmac.c', 'vmac_link.c', 'lease_gate/cleanup.c', 'lease_gate/gate.c',
  'lease_gate/hook.c', 'lease_gate/manager.c', 'lease_gate/tcx.c', 'lease_gate/worker.c', 'neighbor/arp.c', 'neighbor/classify.c',
  'neighbor/endpoint.c', 'neighbor/listener.c', 'neighbor/ndp.c', 'neighbor/segment.c', 'neighbor/socket.c',
  'neighbor/unresolved.c', 'netlink/address_table.c', 'netlink/interfaces.c', 'netlink/monitor.c', 'netlink/netlink.c',
  'orphans.c', 'outgoing.c',
  c_args: '--embed-dir=src/net/address',
  dependencies: [base, bpf, child, mnl, uv])
vip = declare_dependency(link_with: vip_lib, dependencies: [base, bpf, child, mnl, uv], include_directories: inc)
