# The programs and plugins by name, with their arguments for Meson. bin/meson.build links and installs them.
commands = {} # programs that users run
helpers = {}  # programs that haven runs
plugins = {}  # shared objects that helpers load

# The layers, from the bottom up (docs/internals/architecture.md). tests/layers checks that no #include points upwards.
subdir('base')
subdir('cluster')
subdir('resource/types') # only lists files; the settings of each type are part of the configuration library
subdir('config')
subdir('net')
subdir('state')
subdir('api')
subdir('monitor')
subdir('quorum')
subdir('database')
subdir('mirror')
subdir('director')
subdir('resource')
subdir('storage')
subdir('daemon')
subdir('tools')
