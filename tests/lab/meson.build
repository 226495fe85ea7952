# The lab's instruments. They have no sanitizers, because they measure time or are preloaded into other programs.
lab_tools = []
foreach tool : ['nodeinit', 'noderun', 'asker', 'echo', 'watcher', 'prober', 'register']
  lab_tools += executable('lab-' + tool, tool + '.c', kwargs: preloaded, build_by_default: get_option('tests'))
endforeach
lab_tools += shared_library('lab-xstate', 'xstate.c', name_prefix: '', kwargs: preloaded, build_by_default: get_option('tests'))
alias_target('lab-tools', lab_tools) # the demo's, too
if not get_option('tests')
  subdir_done()
endif

lab_tools += shared_library('lab-wallclock', 'wallclock.c', name_prefix: '', kwargs: preloaded)
lab_tools += shared_library('lab-simclock', 'simclock/preload.c', 'simclock/kernel.c', name_prefix: '', kwargs: preloaded,
                            gnu_symbol_visibility: 'hidden')
lab_tools += shared_library('lab-simclock-driver', 'simclock/driver.c', 'simclock/wakeups.c', name_prefix: '',
                            kwargs: preloaded)
lab_tools += shared_library('lab-slowcpu', 'slowcpu.c', name_prefix: '', kwargs: preloaded)
lab_tools += shared_library('lab-slowsync', 'slowsync.c', name_prefix: '', kwargs: preloaded)
lab_tools += shared_library('lab-watchdog', 'watchdog.c', name_prefix: '', kwargs: preloaded)
lab_tools += shared_library('lab-password-policy', 'password_policy.c', name_prefix: '', kwargs: preloaded)

# A release that knows more than this one: the very same core, but for what it says of itself.
lab_tools += executable('haven-core-next', 'next_release.c', objects: haven_core.extract_all_objects(recursive: false),
                        include_directories: inc,
                        dependencies: [state, cluster, config, heartbeat, vip, ipsec, resource, monitor, watch, alert, disk, fence, pill, api])

lab_tools += executable('haven-core-aged', 'aged_core.c', objects: haven_core.extract_all_objects(recursive: false),
                        include_directories: inc, link_args: '-Wl,--wrap=cluster_build_message',
                        dependencies: [state, cluster, config, heartbeat, vip, ipsec, resource, monitor, watch, alert, disk, fence, pill, api])

lab_tools += shared_module('lab-fake-engine', 'fake_database/engine.c', name_prefix: '', dependencies: data_ipc)
