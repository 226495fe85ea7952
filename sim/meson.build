sim_sources = files(
  'disturbance.c',
  'jitter.c',
  'main.c',
  'scenarios.c',
  'scenarios_arbiter.c',
  'scenarios_copies.c',
  'scenarios_replaced.c',
  'scenarios_replicas.c',
  'stage_copies.c',
  'scenarios_dependents.c',
  'scenarios_detach.c',
  'scenarios_disk.c',
  'scenarios_etcd.c',
  'scenarios_documents.c',
  'scenarios_fence.c',
  'scenarios_freeze.c',
  'scenarios_late.c',
  'scenarios_leases.c',
  'scenarios_locks.c',
  'scenarios_maintenance.c',
  'scenarios_many.c',
  'scenarios_members.c',
  'scenarios_memory.c',
  'scenarios_migration.c',
  'scenarios_moves.c',
  'scenarios_not_yet.c',
  'scenarios_operate.c',
  'scenarios_owner.c',
  'scenarios_pace.c',
  'scenarios_restart_cost.c',
  'scenarios_pair.c',
  'scenarios_rules.c',
  'scenarios_strong.c',
  'scenarios_witness.c',
  'schedule.c',
  'schedule_bound.c',
  'schedule_disturbance.c',
  'schedule_faults.c',
  'schedule_jitter.c',
  'tally.c',
  'world.c',
  'world_agenda.c',
  'world_arbiter.c',
  'world_disk.c',
  'world_engine.c',
  'world_etcd.c',
  'world_faults.c',
  'world_fence.c',
  'world_fence_arbiter.c',
  'world_history.c',
  'world_lock.c',
  'world_machine.c',
  'world_members.c',
  'world_migration.c',
  'world_network.c',
  'world_replicas.c',
  'world_supervisor.c',
  'world_truth.c',
  'world_witness.c')

# The brain as it is, and as fast as it goes: hours of virtual time are looked for. Sanitizers look at the ways through the code,
# and their build has the brain's libraries already.
plain = get_option('b_sanitize') == 'none'
# The simulated clocks are doubles. They must round alike on all architectures, or a timer fires early again and again.
rounding = ['-ffp-contract=off'] + (host_machine.cpu_family() == 'x86' ? ['-msse2', '-mfpmath=sse'] : [])
if plain
  fast = cc.get_id() == 'gcc' ? ['-O3', '-flto=auto', '-fno-stack-protector', '-fno-stack-clash-protection'] : ['-O2']
  haven_sim = executable('haven-sim', sim_sources, cluster_sources, base_sources, disk_format_sources,
                         include_directories: inc, dependencies: sodium, c_args: fast + rounding, link_args: fast + rounding)
else
  haven_sim = executable('haven-sim', sim_sources, include_directories: inc, dependencies: [disk_format, sodium], c_args: lively + rounding)
endif
# meson has malloc fill what it gives and takes, which would be most of what a world costs; sanitizers look better
calm = ['MALLOC_PERTURB_=0']
# sanitizers look at the ways through the code, and one seed goes them: that a fault meets every phase of a heartbeat is the plain
# build's business
test('sim-scenarios', haven_sim, args: ['--scenario', 'all', '--every', plain ? '1' : '25'], suite: 'sim', timeout: 1800, env: calm)

# All sizes, all arbiters: enough for a slip. Each removal of a rule that only they show is caught within 529 of them, or has its
# own run in sim-rules; what is rare is found by `make nightly`. With sanitizers each takes many times as long.
schedules = {
  'random': ['--seeds', plain ? '1:2000' : '1:40', '--arbiter', 'all'],
  'random-data': ['--seeds', plain ? '1:1000' : '1:40', '--arbiter', 'all', '--data'],
  'random-fence': ['--seeds', plain ? '1:2000' : '1:40', '--arbiter', 'fence', '--nodes', '2'],
  'random-copies': ['--seeds', plain ? '1:1000' : '1:40', '--copies', '--arbiter', 'fence', '--nodes', '2'],
  'random-replicas': ['--seeds', plain ? '1:300' : '1:20', '--replicas', '--nodes', '3'],
  'random-dependents': ['--seeds', plain ? '1:300' : '1:20', '--dependents', '--arbiter', 'all'],
  'random-maintenance': ['--seeds', plain ? '1:300' : '1:20', '--maintenance', '--arbiter', 'all'],
  'random-migration': ['--seeds', plain ? '1:300' : '1:20', '--migration', '--arbiter', 'all'],
  'random-detach': ['--seeds', plain ? '1:300' : '1:20', '--detach', '--arbiter', 'all'],
  'random-freeze': ['--seeds', plain ? '1:1000' : '1:20', '--freeze', '--arbiter', 'all'],
  # A replica loses its data and joins again, while the primary never stops waiting for it (K1).
  'rejoin': ['--seeds', '268889:268889', '--freeze', '--replicas', '--arbiter', 'all', '--nodes', '2:3'],
  'jitter': ['--seeds', plain ? '1:100' : '1:8', '--arbiter', 'all', '--nodes', '2:4', '--jitter'],
}
# Disturbances that rarely occur in random schedules, and that must not restart a group or outlast the bound.
foreach name, seed : {'resume-short-lease': 188813, 'switchover-target-lost': 108046, 'canceled-provider': 94039,
                      'listen-after-pause': 162943, 'listen-as-leader': 105127, 'frozen-after-split': 153750}
  schedules += {name: ['--seeds', '@0@:@0@'.format(seed), '--bound', '--arbiter', 'all', '--nodes', '2:3']}
endforeach
foreach name, arguments : schedules
  test('sim-' + name, haven_sim, args: [arguments, '--jobs', '2'], suite: 'sim', timeout: 1800, env: calm)
endforeach

# each rule taken out of the brain: what catches that; it builds each for itself
if plain
  test('sim-rules', find_program('../tests/rules/run'), args: '--removals-only', suite: ['sim', 'full'], timeout: 1800, env: calm)
endif
