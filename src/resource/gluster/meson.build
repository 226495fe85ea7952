# Volumes of GlusterFS: its commands are run and read by this program.
haven_gluster = executable('haven-gluster', 'main.c', 'heal.c', 'rejoin.c', 'volume.c', dependencies: [agent],
                           link_whole: helper_lib, include_directories: inc, install: true, install_dir: libexecdir)
