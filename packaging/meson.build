units = get_option('systemd-units')
if units == ''
  units = get_option('prefix') / 'lib/systemd/system'
endif
foreach unit : ['havend', 'haven-mirror', 'haven-mirror-recover', 'haven-witness']
  configure_file(input: unit + '.service.in', output: unit + '.service',
                 configuration: {'sbindir': get_option('prefix') / get_option('sbindir'), 'libexecdir': libexecdir},
                 install: true, install_dir: units)
endforeach

if get_option('prefix').startswith('/usr')
  install_emptydir('/etc/haven')  # for what a person writes; `make uninstall` leaves it
  install_data(configure_file(input: 'needrestart-hook.in', output: 'needrestart-hook',
                              configuration: {'sbindir': get_option('prefix') / get_option('sbindir')}),
               rename: 'havend.service', install_dir: '/etc/needrestart/restart.d', install_mode: 'rwxr-xr-x')
  if 'haven-mirror' in helpers and fs.is_dir('/etc/dpkg/dpkg.cfg.d')
    install_data(configure_file(input: 'dpkg-hook.in', output: 'dpkg-hook', configuration: {'libexecdir': libexecdir}),
                 rename: 'haven', install_dir: '/etc/dpkg/dpkg.cfg.d')
  endif
  if 'haven-mirror' in helpers
    install_data(configure_file(input: 'rpm-hook.in', output: 'rpm-hook', configuration: {'libexecdir': libexecdir}),
                 rename: 'macros.haven', install_dir: '/usr/lib/rpm/macros.d')
  endif
  # AppArmor's abstraction "base" lets mysqld load libraries from /usr/lib, but not from libexec or /usr/local.
  if 'haven-preload-mysql' in plugins
    shared_module('haven-preload-mysql', name_prefix: '',
                  kwargs: installed + plugins['haven-preload-mysql'] + {'install_dir': '/usr/lib/haven'})
  endif
endif
install_data('completion/haven.bash', rename: 'haven',
             install_dir: get_option('datadir') / 'bash-completion' / 'completions')
zsh = get_option('zsh-completions')
install_data('completion/_haven', install_dir: zsh == '' ? get_option('datadir') / 'zsh' / 'site-functions' : zsh)
install_data('firewalld/haven.xml', 'firewalld/haven-mirror.xml', 'firewalld/haven-web.xml', 'firewalld/haven-witness.xml',
             install_dir: get_option('prefix') / 'lib/firewalld/services')
