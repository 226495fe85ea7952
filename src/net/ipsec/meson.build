ipsec_lib = static_library('ipsec', 'ipsec.c', 'kernel.c', 'peering.c', 'probe.c', include_directories: inc,
                           dependencies: [base, mnl, sodium])
ipsec = declare_dependency(link_with: ipsec_lib, include_directories: inc, dependencies: [base, sodium, vip])
