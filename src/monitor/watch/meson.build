watch_lib = static_library(
  'watch', 'alert_state.c', 'check_record.c', 'incident.c', 'trap_record.c', 'watch.c', 'watch_notify.c', 'watch_record.c',
  dependencies: [base, config], include_directories: inc)
watch = declare_dependency(link_with: watch_lib, dependencies: [base, config], include_directories: inc)
