# How agents are called: the core and haven(8) know it.
agent_lib = static_library('agent', 'agent.c', 'helper.c', dependencies: [base, config], include_directories: inc)
agent = declare_dependency(link_with: agent_lib, dependencies: [base, child_blocking, config], include_directories: inc)

# The XML in which agents describe themselves is read in this program alone.
agent_meta_lib = static_library('agent_meta', 'metadata.c', dependencies: [jansson, dependency('expat')], include_directories: inc)
agent_meta = declare_dependency(link_with: agent_meta_lib, dependencies: [jansson, dependency('expat')], include_directories: inc)
haven_agent = executable('haven-agent', 'main.c', dependencies: [agent, agent_meta],
                         link_with: sandbox_lib, link_whole: helper_lib, include_directories: inc, install: true, install_dir: libexecdir)
# The replacement for Pacemaker's tools. haven-core links it under their names.
haven_crm = executable('haven-crm', 'crm.c', dependencies: base, link_whole: helper_lib, include_directories: inc, install: true,
                       install_dir: libexecdir)
