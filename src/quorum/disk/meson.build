disk_format_sources = files('format.c', 'voter.c')
disk_format_lib = static_library('disk_format', disk_format_sources, include_directories: inc, dependencies: [base, cluster, sodium])
disk_format = declare_dependency(link_with: disk_format_lib, include_directories: inc,
                                 dependencies: [base, cluster, sodium])
disk_area_lib = static_library('disk_area', 'device.c', include_directories: inc, dependencies: disk_format)
disk_area = declare_dependency(link_with: disk_area_lib, include_directories: inc, dependencies: disk_format)
disk_lib = static_library('disk', 'disk_arbiter.c', include_directories: inc, dependencies: [disk_area, child, uv])
disk = declare_dependency(link_with: disk_lib, include_directories: inc, dependencies: [disk_area, child, uv])

# The only process that accesses the arbiter's disk while havend runs.
helpers += {'haven-disk': {
  'sources': files('main.c'),
  'dependencies': [base, disk_area],
  'link_with': sandbox_lib,
}}
