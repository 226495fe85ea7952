# One line per directory, with the sources of its driver. The file settings.c of each directory is part of the
# configuration library instead, so that programs can read a configuration without linking any driver.
resource_types = {
  'address': [],
  'anycast': [],
  'database': [],
  'director': [],
  'drbd': [],
  'filesystem': [],
  'gluster': [],
  'mirror': [],
  'nfs': [],
  'ocf': [],
  'process': [],
  'realserver': [],
  'script': [],
  'service': [],
}

resource_settings_sources = []
resource_driver_sources = []
foreach directory, sources : resource_types
  resource_settings_sources += files(directory / 'settings.c')
  foreach source : sources
    resource_driver_sources += files(directory / source)
  endforeach
endforeach
