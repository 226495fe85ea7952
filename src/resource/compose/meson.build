# haven-admin and haven(8) interpret projects too.
compose_lib = static_library('compose', 'paths.c', 'project.c', include_directories: inc,
                             dependencies: [child_blocking, config, container, file_tree])
compose = declare_dependency(link_with: compose_lib, include_directories: inc, dependencies: [child_blocking, config, container, file_tree])
helpers += {'haven-compose': {
  'sources': files('assess.c', 'examination.c', 'guard.c', 'main.c', 'repair.c', 'watcher.c'),
  'dependencies': [compose],
}}
