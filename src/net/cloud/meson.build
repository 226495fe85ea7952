# The part that runs in haven-core.
cloud_lib = static_library('cloud', 'account.c', 'rate_limit.c', 'reconcile.c', include_directories: inc,
                           dependencies: [base, child, uv])
cloud = declare_dependency(link_with: cloud_lib, include_directories: inc, dependencies: [base, child, uv])

# A separate program, because it calls the providers' APIs and needs libcurl.
helpers += {'haven-cloud': {
  'sources': files('helper/aws.c', 'helper/credentials.c', 'helper/hetzner.c', 'helper/http.c', 'helper/job.c',
                   'helper/main.c', 'helper/openstack.c', 'helper/script.c', 'helper/xml.c'),
  'dependencies': [base, curl, jansson, dependency('expat')],
  'link_with': sandbox_lib,
}}
