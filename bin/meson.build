# Links all programs and plugins into one directory, where they find each other as they do in an installation. The modules in src/
# declare them in the tables `commands`, `helpers` and `plugins`. Tests refer to a program by its name, such as haven_core.
installed = {'include_directories': inc, 'install': true, 'install_dir': libexecdir}

foreach name, arguments : commands
  set_variable(name.underscorify(),
               executable(name, sanitizer_hooks, kwargs: installed + {'install_dir': get_option('sbindir')} + arguments))
endforeach

# helper_lib makes a helper refuse to work for another release of haven.
haven_look_sql = []
foreach name, arguments : helpers
  helper = executable(name, sanitizer_hooks, kwargs: installed + {'link_whole': helper_lib} + arguments)
  set_variable(name.underscorify(), helper)
  haven_look_sql += name.startswith('haven-look-') ? [helper] : []
endforeach

# These run as root in an environment that they must not trust. A static program cannot have a sanitizer runtime.
if not cc.has_link_argument('-static')
  error('the static C library is missing; install libc6-dev or glibc-static')
endif
foreach name, sources : static_helpers
  executable(name, sources, c_args: preloaded['c_args'], link_args: [preloaded['link_args'], '-static'], pie: false,
             override_options: ['b_pie=false'], kwargs: installed)
endforeach

alias_target('demo-programs', haven, havend, haven_core, haven_alert, haven_checker, haven_guard, haven_inspect, haven_tcp)

haven_probes = []
foreach name, arguments : plugins
  plugin = shared_module(name, name_prefix: '', kwargs: installed + arguments)
  haven_probes += name.startswith('haven-check-') ? [plugin] : []
endforeach

# Earlier releases built haven in src/cli and havend in src/main. Scripts may still run them from there.
foreach directory : ['cli', 'main']
  run_command('sh', '-c', 'rm -rf "$0" && ln -s ../bin "$0"', meson.project_build_root() / 'src' / directory, check: true)
endforeach
