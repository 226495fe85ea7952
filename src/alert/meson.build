alert_lib = static_library('alert', 'chat.c', 'deliver.c', 'desk.c', 'desk_view.c', 'notice.c', 'order.c', 'probe.c', 'sent.c',
                           dependencies: [base, config, problem, watch, child, uv, jansson], include_directories: inc)
alert = declare_dependency(link_with: alert_lib, dependencies: [base, config, problem, watch, child, uv, jansson],
                           include_directories: inc)
