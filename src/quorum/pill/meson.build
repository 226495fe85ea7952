pill_lib = static_library('pill', 'format.c', include_directories: inc, dependencies: disk_format)
pill = declare_dependency(link_with: pill_lib, include_directories: inc, dependencies: disk_format)
