# What a bench measures the others against; the rest of a bench are scripts.
executable('bare', 'bare.c')
executable('group-failures', 'group_failures.c', dependencies: [base, cluster, config])
