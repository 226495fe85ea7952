transfer_lib = static_library('transfer', 'send.c', 'stage.c', include_directories: inc, dependencies: file_tree)
transfer = declare_dependency(link_with: transfer_lib, dependencies: file_tree)
