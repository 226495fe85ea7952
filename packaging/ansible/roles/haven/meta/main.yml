galaxy_info:
  author: The haven maintainers
  description: Installs a haven cluster, changes its configuration, and reboots its nodes one at a time
  min_ansible_version: "2.14"
dependencies: []
