container_lib = static_library('container', 'docker.c', 'running.c', include_directories: inc, dependencies: [base, jansson, systemd_headers])
container = declare_dependency(link_with: container_lib, include_directories: inc, dependencies: [base, jansson])
