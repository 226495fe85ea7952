# `havend --witness` executes this program.
helpers += {'haven-witness': {
  'sources': files('keys.c', 'main.c', 'marks_file.c', 'server.c', 'state_file.c'),
  'c_args': release,
  'dependencies': [state, base, cluster, config, heartbeat, api, systemd],
  'link_with': sandbox_lib,
}}
