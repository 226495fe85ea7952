fence_lib = static_library(
  'fence', 'agent.c', 'credential_cache.c', 'fencer.c', 'metadata.c', 'prober.c', 'unfencer.c',
  include_directories: inc, dependencies: [base, config, disk_format, child, problem, uv])
fence = declare_dependency(link_with: fence_lib, include_directories: inc, dependencies: [base, config, disk_format, child, problem, uv])
