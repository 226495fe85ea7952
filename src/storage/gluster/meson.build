# Runs the commands of GlusterFS and parses their output.
helpers += {'haven-gluster': {
  'sources': files('heal.c', 'main.c', 'rejoin.c', 'volume.c'),
  'dependencies': [agent],
}}
