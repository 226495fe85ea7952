# The tests of the suite `costly` take minutes with sanitizers, so `make test` runs them without. These are their programs.
costly_programs = []

# Other directories use its reader of recorded samples.
subdir('formats')

# The directories mirror those of src/.
subdir('base')
subdir('base/child')
subdir('base/problem')
subdir('cluster')
subdir('config')
subdir('net/address')
subdir('net/bgp')
subdir('net/cloud')
subdir('net/heartbeat')
subdir('net/tcp')
subdir('state')
subdir('api')
subdir('monitor/alert')
subdir('monitor/check')
subdir('monitor/watch')
subdir('quorum/disk')
subdir('quorum/fence')
subdir('resource/engine')
subdir('resource/agent')
subdir('resource/database')
subdir('resource/director')
subdir('resource/gluster')
subdir('resource/mirror')
subdir('resource/mount')
subdir('resource/nfs')
subdir('daemon/core')
subdir('tools/admin')
subdir('tools/import')
subdir('packaging')

alias_target('costly-tests', costly_programs)
