helpers += {'haven-volume': {
  'sources': files('catalog.c', 'copy.c', 'health.c', 'local_path.c', 'main.c', 'metadata.c', 'owners.c', 'store.c', 'users.c'),
  'dependencies': [agent],
}}
