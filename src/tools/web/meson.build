# haven-web parses untrusted requests, and runs only if the configuration has a web section.
microhttpd = dependency('libmicrohttpd', required: get_option('web'))
gnutls = dependency('gnutls', required: get_option('web'))
crypt = cc.find_library('crypt', has_headers: 'crypt.h', required: get_option('web'))
if microhttpd.found() and gnutls.found() and crypt.found()
  helpers += {'haven-web': {
    'sources': files('event_stream.c', 'health.c', 'ipc.c', 'lifecycle.c', 'main.c', 'metrics.c',
                            'page_files.c', 'query_cache.c', 'routes.c', 'auth/accounts.c',
                            'auth/client.c', 'auth/secrets.c', 'auth/session.c'),
    'link_with': sandbox_lib,
    'dependencies': [base, jansson, libhaven_dep, microhttpd, gnutls, sodium, crypt],
  }}
endif
