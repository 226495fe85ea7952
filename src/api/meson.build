# haven(8) needs only the views, and neither libuv nor the server.
view_lib = static_library(
  'view', 'print.c', 'view.c', 'view_json.c', 'view_status.c', 'view_text.c',
  include_directories: inc, dependencies: [jansson])
view = declare_dependency(link_with: view_lib, include_directories: inc, dependencies: [base, problem, jansson])

api_lib = static_library(
  'api', 'api.c', 'client_connection.c', 'error.c', 'journal.c', 'peer_credentials.c', 'request.c',
  include_directories: inc, c_args: release, dependencies: [uv, jansson])
api = declare_dependency(link_with: api_lib, include_directories: inc, dependencies: [view, uv])

subdir('library')
