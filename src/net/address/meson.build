# The lease gate's programs are compiled for the kernel and carried inside haven-core. UAPI headers only: nothing of
# the building machine's kernel goes into them, nor the path of the build: packages are reproducible.
clang = find_program('clang')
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
# the object's bytes, as the initializer of an array
gate_bytes = custom_target('gate.bpf.inc', input: gate_object, output: 'gate.bpf.inc', capture: true,
                           command: ['sh', '-ec', 'bytes=$(od -An -v -tu1 "$0"); echo "$bytes" | sed "s/[0-9][0-9]*/&,/g"', '@INPUT@'])

takeover_lib = static_library('takeover', 'address.c', 'announce.c', 'neighbor/arp.c', 'conflict.c', 'tcp_reset.c', 'neighbor/listener.c', 'neighbor/socket_filter.c', 'lease_gate/gate.c', 'lease_gate/worker.c', 'lease_gate/hook.c', 'lease_gate/manager.c',
                              'lease_gate/cleanup.c', gate_bytes, 'neighbor/classify.c', 'netlink/interfaces.c',
                              'lifetime.c', 'netlink/address_table.c', 'neighbor/ndp.c', 'netlink/netlink.c', 'netlink/route.c', 'source_address.c', 'select_interface.c', 'duplicate_probe.c', 'remove.c', 'restore.c', 'routes.c', 'neighbor/socket.c', 'announce_schedule.c', 'neighbor/segment.c', 'scheduler.c', 'reachability.c', 'acquire.c', 'vip.c', 'lease_gate/tcx.c', 'neighbor/unresolved.c',
                              'verify.c', 'vmac.c', 'vmac_worker.c', 'vmac_link.c', 'netlink/monitor.c', 'neighbor/endpoint.c',
                              dependencies: [base, bpf, child, mnl, uv])
takeover = declare_dependency(link_with: takeover_lib, dependencies: [base, bpf, child, mnl, uv], include_directories: inc)
