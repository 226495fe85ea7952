# Makes the databases work without haven.
helpers += {'haven-standalone': {
  'sources': files('data_directory.c', 'main.c', '../postgresql/config/parser.c', '../../base/child/account.c'),
  'dependencies': [unit_support, data_ipc, state],
}}
