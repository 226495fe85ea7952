# The eBPF programs of the lease filter are embedded in haven-core. They use only UAPI headers and contain no build path, so that
# packages are reproducible.
clang = find_program('clang-22', 'clang')
# Debian keeps asm/*.h in a directory per architecture, which clang does not search for this target. Ask the C compiler.
asm_include = run_command('sh', '-c', '"$@" -M -include asm/types.h -xc /dev/null | grep -o "[^ ]*/asm/types.h"', 'sh', cc.cmd_array(),
                          check: true).stdout().split('/asm/types.h')[0]
gate_source = meson.current_source_dir() / 'lease_gate/gate.bpf.c'
gate_object = custom_target('gate.bpf.o', input: 'lease_gate/gate.bpf.c', output: 'gate.bpf.o', depfile: 'gate.bpf.d',
                            command: [clang, '-target', host_machine.endian() == 'big' ? 'bpfeb' : 'bpfel', '-mcpu=v3', '-O2', '-g',
                                      '-Wall', '-Wextra', get_option('werror') ? ['-Werror'] : [],
                                      '-ffile-prefix-map=' + meson.project_build_root() + '=.',
                                      '-ffile-prefix-map=' + meson.project_source_root() + '=.',
                                      '-isystem', asm_include, '-MD', '-MF', '@DEPFILE@', '-MQ',
                                      '@OUTPUT@', '-c', gate_source, '-o', '@OUTPUT@'])
test('takeover-gate-path', find_program('sh'), args: ['-c', 'grep -cF "$1" "$2" | grep -qx 0', 'sh', meson.project_source_root(), gate_object])
# The object's bytes, as the initializer of an array.
gate_bytes = custom_target('gate.bpf.inc', input: gate_object, output: 'gate.bpf.inc', capture: true,
                           command: ['sh', '-ec', 'bytes=$(od -An -v -tu1 "$0"); echo "$bytes" | sed "s/[0-9][0-9]*/&,/g"', '@INPUT@'])

vip_lib = static_library(
  'takeover', gate_bytes, 'acquire.c', 'address.c', 'announce.c', 'announce_schedule.c', 'conflict.c', 'keep.c',
  'lifetime.c', 'reachability.c', 'remove.c', 'routes.c', 'scheduler.c', 'select_interface.c', 'source_address.c',
  'tcp_reset.c', 'verify.c', 'vip.c', 'vmac.c', 'vmac_link.c', 'lease_gate/cleanup.c', 'lease_gate/gate.c',
  'lease_gate/hook.c', 'lease_gate/manager.c', 'lease_gate/tcx.c', 'lease_gate/worker.c', 'neighbor/arp.c', 'neighbor/classify.c',
  'neighbor/endpoint.c', 'neighbor/listener.c', 'neighbor/ndp.c', 'neighbor/segment.c', 'neighbor/socket.c',
  'neighbor/unresolved.c', 'netlink/address_table.c', 'netlink/interfaces.c', 'netlink/monitor.c', 'netlink/netlink.c',
  'orphans.c', 'outgoing.c',
  dependencies: [base, bpf, child, mnl, uv])
vip = declare_dependency(link_with: vip_lib, dependencies: [base, bpf, child, mnl, uv], include_directories: inc)
