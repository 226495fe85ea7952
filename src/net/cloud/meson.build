# The part that runs in haven-core.
cloud_lib = static_library('cloud', 'account.c', 'rate_limit.c', 'reconcile.c', 'settings.c', include_directories: inc,
                           dependencies: [base, child, uv])
cloud = declare_dependency(link_with: cloud_lib, include_directories: inc, dependencies: [base, child, uv])

# Calls the providers' APIs, and carries libcurl.
haven_cloud = executable('haven-cloud', 'helper/main.c', 'helper/job.c', 'helper/credentials.c', 'helper/http.c', 'helper/xml.c',
                         'helper/aws.c', 'helper/aws_api.c', 'helper/hetzner.c', 'helper/openstack.c', 'helper/script.c',
                         include_directories: inc, dependencies: [base, curl, jansson, dependency('expat')],
                         link_with: sandbox_lib, link_whole: helper_lib, install: true, install_dir: libexecdir)
