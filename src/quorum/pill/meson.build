pill_lib = static_library('pill', 'format.c', include_directories: inc, dependencies: disk_format)
pill = declare_dependency(link_with: pill_lib, include_directories: inc, dependencies: disk_format)

# The program that reads this node's poison pill, and the fence agent that writes one.
helpers += {'haven-pill': {
  'sources': files('receiver_main.c', '../../state/shared_state.c'),
  'dependencies': [base, config, disk_area, pill],
  'link_with': sandbox_lib,
}}
helpers += {'haven-fence-disk': {
  'sources': files('fence_agent_main.c'),
  'dependencies': [base, disk_area, pill],
}}
