# libsystemd is not linked. unit.c loads it when it is needed.
helpers += {'haven-inspect': {
  'sources': files('boot.c', 'config_test.c', 'files.c', 'main.c', 'mounts.c', 'network.c', 'ports.c', 'probe.c', 'unit.c'),
  'dependencies': [base, child_blocking, config, heartbeat, jansson, mnl, sodium, systemd.partial_dependency(compile_args: true, includes: true)],
}}
