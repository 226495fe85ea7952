# What may hang at a disk is done by this program.
mount_sources = files('upper_devices.c', 'claim.c', 'luks.c', 'extfs.c', 'protection.c', 'holders.c', 'claim_renewer.c', 'layers.c', 'disk_heartbeat.c', 'loop_device.c', 'main.c', 'scsi_paths.c', 'readiness.c', 'reservation.c', 'scsi.c',
                      'unix_sockets.c', 'start.c', 'stop.c', 'subtree.c', 'logical_volume.c')
haven_mount = executable('haven-mount', mount_sources, dependencies: [agent], link_whole: helper_lib,
                         include_directories: inc, install: true, install_dir: libexecdir)
