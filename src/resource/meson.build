# libsystemd is not linked: bus.c loads it with the first service.
systemd_headers = systemd.partial_dependency(compile_args: true, includes: true)
driver_table_source = files('driver_table.c')
resource_lib = static_library('resource', 'action.c', 'address.c', 'address_provider.c', 'bus.c', 'cgroup.c', 'copy.c', 'copy_hang.c', 'copy_problems.c', 'copy_process.c', 'copy_switchover.c', 'director.c', 'director_kept.c', 'director_look.c', 'engine.c', 'tools.c', 'filesystem.c', 'gluster.c', 'last_stop.c', 'mirror.c', 'mirror_fit.c', 'mirror_problems.c', 'mirror_switchover.c', 'mounted.c', 'nfs.c', 'nonlocal_bind.c', 'notify.c', 'promotable.c', 'promotion_score.c',
                              'anycast.c', 'bgp.c', 'bgp_daemon.c', driver_table_source, resource_driver_sources,
                              'environment.c', 'find.c', 'group.c', 'group_each.c', 'group_freeze.c', 'group_host.c', 'group_life.c', 'group_maintenance.c', 'group_migrate.c', 'group_orders.c', 'group_probe.c', 'group_problems.c', 'group_reload.c', 'ocf.c', 'ocf_advice.c', 'ocf_probe.c', 'ocf_reload.c', 'prerequisites.c', 'prerequisites_probe.c', 'process.c', 'program.c', 'realserver.c', 'resource.c', 'script.c', 'service.c', 'storage.c', 'unit_command.c',
                              include_directories: inc, dependencies: [uv, agent, base, bgp_report, child, cloud, data_configure, director, mirror_talk, sodium, systemd_headers],
                              c_args: '-DHAVEN_VERSION="@0@"'.format(meson.project_version()))
resource = declare_dependency(link_with: resource_lib, include_directories: inc, dependencies: [uv, agent, base, bgp_report, child, cloud, data_configure, director, mirror_talk, problem, sodium])
