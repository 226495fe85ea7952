# Runs a database server in the systemd unit of its package.
helpers += {'haven-unit': {
  'sources': files('commands.c', 'control.c'),
  'dependencies': child_blocking,
}}
