helpers += {'haven-inspect': {
  'sources': files('backends.c', 'boot.c', 'config_test.c', 'files.c', 'firewall.c', 'kernel.c', 'main.c',
                   'mounts.c', 'network.c', 'paths.c', 'ports.c', 'probe.c', 'unit.c'),
  'dependencies': [base, child_blocking, config, heartbeat, jansson, mnl, sodium, systemd_headers],
}}
