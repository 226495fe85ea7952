fence_lib = static_library('fence', 'agent.c', 'fencer.c', 'known.c', 'metadata.c', include_directories: inc,
                           dependencies: [base, config, disk_format, child, uv])
fence = declare_dependency(link_with: fence_lib, include_directories: inc, dependencies: [base, config, disk_format, child, uv])
