alert_lib = static_library('alert', 'chat_format.c', 'delivery.c', 'alert_queue.c', 'alert_queue_status.c', 'notification.c', 'priority.c', 'delivery_probe.c', 'delivery_history.c',
                           dependencies: [base, config, problem, watch, child, uv, jansson], include_directories: inc)
alert = declare_dependency(link_with: alert_lib, dependencies: [base, config, problem, watch, child, uv, jansson],
                           include_directories: inc)
