# NFS servers of groups: ganesha, set up and looked after by this program.
haven_nfs = executable('haven-nfs', 'main.c', 'rpc_client.c', 'exports.c', 'locks.c', 'notify.c', 'process.c', 'ganesha_config.c',
                       dependencies: [agent], link_whole: helper_lib, include_directories: inc, install: true, install_dir: libexecdir)
