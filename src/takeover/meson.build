# The lease gate's programs are compiled for the kernel and carried inside haven-core. UAPI headers only: nothing of
# the building machine's kernel goes into them, nor the path of the build: packages are reproducible.
clang = find_program('clang')
bpftool = find_program('bpftool', '/usr/sbin/bpftool')
multiarch = run_command(meson.get_compiler('c').cmd_array(), '-print-multiarch', check: false).stdout().strip()
gate_source = meson.current_source_dir() / 'gate.bpf.c'
gate_object = custom_target('gate.bpf.o', input: 'gate.bpf.c', output: 'gate.bpf.o', depfile: 'gate.bpf.d',
                            command: [clang, '-target', 'bpf', '-mcpu=v3', '-O2', '-g', '-Wall', '-Wextra', '-Werror',
                                      '-ffile-prefix-map=' + meson.project_build_root() + '=.',
                                      '-ffile-prefix-map=' + meson.project_source_root() + '=.',
                                      '-isystem', '/usr/include' / multiarch, '-MD', '-MF', '@DEPFILE@', '-MQ',
                                      '@OUTPUT@', '-c', gate_source, '-o', '@OUTPUT@'])
test('takeover-gate-path', find_program('sh'), args: ['-c', 'grep -cF "$1" "$2" | grep -qx 0', 'sh', meson.project_source_root(), gate_object])
# generated, and so not for our linters
gate_skeleton = custom_target('gate.skel.h', input: gate_object, output: 'gate.skel.h', capture: true,
                              command: ['sh', '-ec', 'echo "/* NOLINTBEGIN */"; "$0" gen skeleton "$1" name gate_bpf; echo "/* NOLINTEND */"',
                                        bpftool, '@INPUT@'])

takeover_lib = static_library('takeover', 'address.c', 'announce.c', 'arp.c', 'connections.c', 'ears.c', 'filter.c', 'gate.c', 'gate_ahead.c', 'gate_hook.c', 'gate_keep.c',
                              'gate_sweep.c', gate_skeleton, 'heard.c', 'interfaces.c',
                              'lease.c', 'locals.c', 'ndp.c', 'netlink.c', 'netlink_route.c', 'own.c', 'place.c', 'probe.c', 'remove.c', 'restore.c', 'routes.c', 'said.c', 'schedule.c', 'share.c', 'take.c', 'takeover.c', 'tcx.c',
                              'verify.c', 'watch.c', 'wire.c',
                              dependencies: [base, bpf, mnl, uv])
takeover = declare_dependency(link_with: takeover_lib, dependencies: [base, bpf, mnl, uv], include_directories: inc)
