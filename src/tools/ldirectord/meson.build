# The replacement for ldirectord: a director without a cluster.
commands += {'haven-ldirectord': {
  'sources': files('daemon.c', 'havend_query.c', 'log.c', 'mail_alerts.c', 'main.c'),
  'c_args': release,
  'dependencies': [state, base, child_blocking, director, monitor, jansson, uv],
}}
