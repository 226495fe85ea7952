# A separate program, because disk operations may hang.
mount_sources = files(
  'claim.c', 'claim_renewer.c', 'disk_heartbeat.c', 'extfs.c', 'holders.c', 'layers.c', 'logical_volume.c', 'loop_device.c', 'luks.c',
  'main.c', 'protection.c', 'readiness.c', 'reservation.c', 'scsi.c', 'scsi_paths.c', 'start.c', 'stop.c', 'subtree.c', 'unix_sockets.c',
  'upper_devices.c')
helpers += {'haven-mount': {
  'sources': mount_sources,
  'dependencies': [agent],
}}
