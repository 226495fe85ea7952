file_tree_lib = static_library('file_tree', 'file_acl.c', 'file_tree.c', include_directories: inc, dependencies: [base, jansson, sodium])
file_tree = declare_dependency(link_with: file_tree_lib, include_directories: inc, dependencies: [base, jansson, sodium])

inspect_request_lib = static_library('inspect_request', 'request.c', include_directories: inc, dependencies: [base, config, jansson])
monitor = declare_dependency(link_with: inspect_request_lib, dependencies: [monitor, config, jansson])

helpers += {'haven-inspect': {
  'sources': files('backends.c', 'boot.c', 'config_test.c', 'containers.c', 'files.c', 'kernel.c', 'main.c', 'modules.c',
                   'names.c', 'needs.c', 'network.c', 'packages.c', 'paths.c', 'plugins.c', 'ports.c', 'probe.c', 'same.c', 'unit.c',
                   'inventory/connections.c', 'inventory/directories.c', 'inventory/installed.c', 'inventory/places.c', 'inventory/processes.c',
                   'inventory/programs.c', 'inventory/scripts.c', 'inventory/search.c', 'inventory/software.c', 'inventory/state.c', 'inventory/stops.c',
                   'inventory/writers.c'),
  'dependencies': [base, child_blocking, config, container, file_tree, heartbeat, jansson, mnl, raw_probe, sodium, systemd_headers],
}}
