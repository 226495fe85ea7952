# A separate program, because it parses the responses of etcd and needs libcurl.
helpers += {'haven-etcd': {
  'sources': files('main.c'),
  'dependencies': [base, cluster, config_check, curl, jansson, sodium],
  'link_with': sandbox_lib,
}}
