# One line per directory, with the sources of its driver. The file settings.c of each directory is part of the
# configuration library instead, so that programs can read a configuration without linking any driver.
resource_types = {
  'address': ['address.c', 'address_provider.c', 'bgp_announcement.c', 'bgp_daemon.c'],
  'anycast': ['anycast.c'],
  'compose': ['compose.c', 'hang.c', 'health.c', 'record.c'],
  'database': ['data_helper.c', 'database.c', 'hang_detector.c', 'replica_health.c', 'replica_switchover.c'],
  'director': ['director.c'],
  'drbd': [],
  'filesystem': ['filesystem.c'],
  'gluster': ['gluster.c'],
  'mirror': ['eligibility.c', 'last_use.c', 'mirror.c', 'skipped_database.c', 'switchover.c'],
  'nfs': ['nfs.c'],
  'ocf': ['crm_tools.c', 'final_stop.c', 'ocf.c', 'ocf_metadata.c', 'ocf_notify.c', 'ocf_probe.c', 'promotable.c',
          'last_primary.c', 'promotable_instance.c', 'promotable_replication.c', 'promotion.c', 'storage_health.c'],
  'process': ['process.c'],
  'realserver': ['realserver.c'],
  'script': ['script.c'],
  'service': ['package.c', 'restarts.c', 'service.c', 'systemd_bus.c', 'unit_command.c', 'unit_processes.c'],
  'volume': ['health.c', 'job.c', 'peer.c', 'primary.c', 'volume.c'],
}

resource_settings_sources = []
resource_driver_sources = []
foreach directory, sources : resource_types
  resource_settings_sources += files(directory / 'settings.c')
  foreach source : sources
    resource_driver_sources += files(directory / source)
  endforeach
endforeach
