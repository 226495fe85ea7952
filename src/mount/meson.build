# What may hang at a disk is done by this program.
mount_sources = files('above.c', 'claim.c', 'crypt.c', 'ext.c', 'guard.c', 'holders.c', 'keeper.c', 'layers.c', 'lease.c', 'loops.c', 'main.c', 'paths.c', 'ready.c', 'reservation.c', 'scsi.c',
                      'sockets.c', 'start.c', 'stop.c', 'subtree.c', 'volume.c')
haven_mount = executable('haven-mount', mount_sources, dependencies: [agent], link_whole: helper_lib,
                         include_directories: inc, install: true, install_dir: libexecdir)
