helpers += {'haven-volume': {
  'sources': files('catalog.c', 'copy.c', 'damage.c', 'growth.c', 'health.c', 'local_path.c', 'main.c', 'metadata.c', 'owners.c',
                   'protection.c', 'store.c'),
  'dependencies': [agent],
}}
