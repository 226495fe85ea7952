problem_lib = static_library('problem', 'cause.c', 'exchange.c', 'list.c', 'problem.c', 'readiness.c', 'table.c', 'transfer.c', 'type.c',
                             include_directories: inc, dependencies: base)
problem = declare_dependency(link_with: problem_lib, include_directories: inc, dependencies: base)
