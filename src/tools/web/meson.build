# haven-web parses untrusted requests, and runs only if the configuration has a web section.
microhttpd = dependency('libmicrohttpd', required: get_option('web'))
gnutls = dependency('gnutls', required: get_option('web'))
crypt = cc.find_library('crypt', has_headers: 'crypt.h', required: get_option('web'))
if microhttpd.found() and gnutls.found() and crypt.found()
  # The files of the dashboard are embedded unchanged.
  page = custom_target('page_files.o', output: 'page_files.o',
                       input: ['page_files.S', 'page_files.inc', 'page/index.html', 'page/page.css', 'page/well.svg', 'page/trouble.svg', 'page/cluster.js',
                               'page/details.js', 'page/dom.js', 'page/feed.js', 'page/filter.js', 'page/main.js', 'page/orders.js', 'page/panels.js',
                               'page/problems.js', 'page/timeline.js', 'page/words.js'],
                       command: [cc.cmd_array(), '-c', '@INPUT0@', '-I' + meson.current_source_dir() / 'page', '-o', '@OUTPUT@'])
  helpers += {'haven-web': {
    'sources': [page, files('event_stream.c', 'health.c', 'ipc.c', 'lifecycle.c', 'main.c', 'metrics.c',
                            'query_cache.c', 'routes.c', 'auth/accounts.c',
                            'auth/client.c', 'auth/secrets.c', 'auth/session.c')],
    'link_with': sandbox_lib,
    'dependencies': [base, jansson, libhaven_dep, microhttpd, gnutls, sodium, crypt],
  }}
endif
