watch_lib = static_library('watch', 'board.c', 'check_record.c', 'watch.c', 'watch_past.c', 'watch_record.c', 'watch_tell.c', dependencies: [base, config], include_directories: inc)
watch = declare_dependency(link_with: watch_lib, dependencies: [base, config], include_directories: inc)
