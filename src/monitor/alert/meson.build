alert_lib = static_library(
  'alert', 'alert_queue.c', 'chat_format.c', 'delivery.c', 'delivery_history.c', 'delivery_probe.c',
  'notification.c', 'open_keys.c', 'pending_order.c', 'queue_status.c',
  dependencies: [base, config, problem, watch, child, uv, jansson], include_directories: inc)
alert = declare_dependency(link_with: alert_lib, dependencies: [base, config, problem, watch, child, uv, jansson],
                           include_directories: inc)

# A separate program, because it connects to mail servers and webhooks and needs libcurl.
helpers += {'haven-alert': {
  'sources': files('alert_main.c', 'mail_send.c'),
  'dependencies': [base, curl, jansson],
  'link_with': sandbox_lib,
}}
