file_tree_lib = static_library('file_tree', 'file_tree.c', include_directories: inc, dependencies: [base, jansson, sodium])
file_tree = declare_dependency(link_with: file_tree_lib, include_directories: inc, dependencies: [base, jansson, sodium])

helpers += {'haven-inspect': {
  'sources': files('backends.c', 'boot.c', 'config_test.c', 'files.c', 'kernel.c', 'main.c', 'modules.c',
                   'names.c', 'network.c', 'paths.c', 'ports.c', 'probe.c', 'same.c', 'unit.c'),
  'dependencies': [base, child_blocking, config, file_tree, heartbeat, jansson, mnl, raw_probe, sodium, systemd_headers],
}}
