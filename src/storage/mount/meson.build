# A separate program, because disk operations may hang.
mount_sources = files(
  'claim.c', 'disk_heartbeat.c', 'extfs.c', 'holders.c', 'layers.c', 'logical_volume.c', 'luks.c',
  'main.c', 'protection.c', 'readiness.c', 'reservation.c', 'scsi.c', 'start.c', 'stop.c', 'subtree.c')
helpers += {'haven-mount': {
  'sources': mount_sources,
  'dependencies': [agent],
}}
