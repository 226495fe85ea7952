# The calling convention of OCF agents, for haven-core and haven(8).
agent_lib = static_library('agent', 'agent.c', 'helper.c', dependencies: [base, config], include_directories: inc)
agent = declare_dependency(link_with: agent_lib, dependencies: [base, child_blocking, config], include_directories: inc)

# Only haven-agent parses the agents' XML metadata.
agent_meta_lib = static_library('agent_meta', 'metadata.c', dependencies: [jansson, dependency('expat')], include_directories: inc)
agent_meta = declare_dependency(link_with: agent_meta_lib, dependencies: [jansson, dependency('expat')], include_directories: inc)
helpers += {'haven-agent': {
  'sources': files('main.c', 'replication.c'),
  'dependencies': [agent, agent_meta, child],
  'link_with': sandbox_lib,
}}
# The replacement for Pacemaker's tools. haven-core links it under their names.
helpers += {'haven-crm': {
  'sources': files('crm.c'),
  'dependencies': base,
}}
