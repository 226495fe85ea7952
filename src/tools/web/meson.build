# Strangers speak to it, and it carries a library of its own: loaded only where the configuration has a web section.
microhttpd = dependency('libmicrohttpd', required: get_option('web'))
gnutls = dependency('gnutls', required: get_option('web'))
crypt = cc.find_library('crypt', has_headers: 'crypt.h', required: get_option('web'))
if microhttpd.found() and gnutls.found() and crypt.found()
  # taken in as they are; a change of any makes it anew
  page = custom_target('page_files.o', output: 'page_files.o',
                       input: ['page_files.S', 'page_files.inc', 'page/index.html', 'page/page.css', 'page/well.svg', 'page/trouble.svg', 'page/cluster.js',
                               'page/details.js', 'page/dom.js', 'page/feed.js', 'page/filter.js', 'page/main.js', 'page/orders.js', 'page/panels.js',
                               'page/problems.js', 'page/timeline.js', 'page/words.js'],
                       command: [cc.cmd_array(), '-c', '@INPUT0@', '-I' + meson.current_source_dir() / 'page', '-o', '@OUTPUT@'])
  haven_web = executable('haven-web', 'routes.c', 'query_cache.c', 'auth/client.c', 'control.c', 'health.c', 'auth/authentication.c', 'lifecycle.c', 'event_stream.c', 'main.c', 'metrics.c',
                         'dashboard.c', 'auth/accounts.c', 'reply.c', 'auth/secrets.c', 'server.c', 'auth/session.c', 'tls.c', 'ipc.c', page,
                         include_directories: inc, link_with: sandbox_lib,
                         dependencies: [base, jansson, libhaven_dep, microhttpd, gnutls, sodium, crypt], link_whole: helper_lib, install: true,
                         install_dir: libexecdir)
endif
