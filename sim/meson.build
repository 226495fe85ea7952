sim_sources = files(
  'disturbance.c', 'main.c', 'stats.c', 'scenarios/commits.c', 'scenarios/data_restore.c', 'scenarios/reverts.c', 'scenarios/detach.c', 'scenarios/disk_arbiter.c',
  'scenarios/disk_full.c', 'scenarios/etcd_arbiter.c', 'scenarios/fencing.c', 'scenarios/freeze.c', 'scenarios/group_policies.c',
  'scenarios/kept_connections.c', 'scenarios/large_cluster.c', 'scenarios/leases.c', 'scenarios/locks.c', 'scenarios/maintenance.c',
  'scenarios/majority.c', 'scenarios/membership.c', 'scenarios/migration.c', 'scenarios/mirror_model.c', 'scenarios/mirrors.c',
  '../src/mirror/manifest/timelines.c', 'scenarios/operations.c', 'scenarios/ownership.c', 'scenarios/placement.c',
  'scenarios/prerequisites.c', 'scenarios/replica_modes.c', 'scenarios/replication.c', 'scenarios/replication_helpers.c',
  'scenarios/forced_quorum.c', 'scenarios/old_peers.c', 'scenarios/owner_history.c', 'scenarios/planned.c', 'scenarios/recovery.c', 'scenarios/restart_cost.c',
  'scenarios/runner.c',
  'scenarios/safety_rules.c', 'scenarios/slow_actions.c', 'scenarios/strong_arbiter.c', 'scenarios/tuning.c', 'scenarios/weak_arbiter.c',
  'scenarios/witness.c', 'schedule/availability.c', 'schedule/faults.c', 'schedule/generate.c', 'schedule/jitter.c',
  'schedule/jitter_traces.c', 'schedule/outage_bound.c', 'schedule/schedule.c', 'schedule/short_disturbances.c', 'world/arbiter_change.c',
  'world/arbiter_model.c', 'world/database.c', 'world/database_invariants.c', 'world/disk_arbiter.c', 'world/etcd_arbiter.c',
  'world/event_queue.c', 'world/faults.c', 'world/fence.c', 'world/invariants.c', 'world/lock.c',
  'world/machine.c', 'world/membership.c', 'world/migration.c', 'world/network.c', 'world/snapshot.c', 'world/supervisor.c',
  'world/timeline.c', 'world/witness.c', 'world/world.c', '../src/base/child/process.c')

# The simulator runs hours of virtual time, so the unmodified cluster state machine is recompiled with full optimization. A
# sanitizer build needs only code coverage, and links the existing libraries instead.
plain = get_option('b_sanitize') == 'none'
# The simulated clocks are doubles. They must round identically on all architectures, or a timer repeatedly fires early.
rounding = ['-ffp-contract=off'] + (host_machine.cpu_family() == 'x86' ? ['-msse2', '-mfpmath=sse'] : [])
if plain
  fast = cc.get_id() == 'gcc' and get_option('sim-lto') ? ['-O3', '-g1', '-flto=auto'] : ['-O2']
  fast += cc.get_supported_arguments('-fno-stack-protector', '-fno-stack-clash-protection')
  haven_sim = executable('haven-sim', sim_sources, cluster_sources, base_sources, disk_format_sources,
                         include_directories: inc, dependencies: sodium, c_args: fast + rounding, link_args: fast + rounding)
else
  haven_sim = executable('haven-sim', sim_sources, include_directories: inc, dependencies: [disk_format, sodium], c_args: optimize_sanitized + rounding)
endif
# By default, meson makes malloc fill allocated and freed memory, which would dominate the run time. The sanitizers detect memory
# errors more reliably.
calm = ['MALLOC_PERTURB_=0']
# A sanitizer build runs fewer seeds, because one seed covers a scenario's code paths. The plain build runs all seeds, so that each
# fault occurs in every phase of the heartbeat interval. `make test` runs a sample of the seeds, with the plain build.
test('sim-scenarios', haven_sim, args: ['--scenario', 'all', '--every', plain ? '1' : '25'], suite: ['sim', 'full'], timeout: 1800,
     env: calm)
if plain
  test('sim-scenarios-quick', haven_sim, args: ['--scenario', 'all', '--every', '11'], suite: ['sim', 'sample'], timeout: 1800, env: calm)
endif

# Random schedules for all cluster sizes and arbiters, with enough seeds to catch simple regressions. If only random schedules
# detect the removal of a safety rule, they do so within 529 seeds, or the removal has its own run in sim-rules. `make nightly`
# finds rare failures. Sanitizer builds are many times slower, and run fewer seeds.
# Each entry has the number of seeds for a plain build, the number for a sanitizer build, and the arguments.
random = {
  'random': [2000, 40, ['--arbiter', 'all']],
  'random-data': [1000, 40, ['--arbiter', 'all', '--data']],
  'random-fence': [2000, 40, ['--arbiter', 'fence', '--nodes', '2']],
  'random-arbiter-change': [300, 20, ['--arbiter', 'changing', '--nodes', '2:4']],
  'random-copies': [1000, 40, ['--copies', '--arbiter', 'fence', '--nodes', '2']],
  'random-replicas': [300, 20, ['--replicas', '--nodes', '3']],
  'random-dependents': [300, 20, ['--dependents', '--arbiter', 'all']],
  'random-recovery': [1000, 20, ['--recovery', '--dependents', '--arbiter', 'all']],
  'random-availability': [3000, 20, ['--availability', '--dependents', '--arbiter', 'all', '--nodes', '2:4']],
  'random-maintenance': [300, 20, ['--maintenance', '--arbiter', 'all']],
  'random-migration': [300, 20, ['--migration', '--arbiter', 'all']],
  'random-detach': [300, 20, ['--detach', '--arbiter', 'all']],
  'random-freeze': [1000, 20, ['--freeze', '--arbiter', 'all']],
}
# `make test` runs at most this many seeds of each entry, and `make test-full` also runs the rest.
quick_seeds = plain ? 150 : 12
foreach name, entry : random
  seeds = entry[plain ? 0 : 1]
  test('sim-' + name, haven_sim, args: ['--seeds', '1:@0@'.format(seeds < quick_seeds ? seeds : quick_seeds), entry[2], '--jobs', '2'],
       suite: 'sim', timeout: 1800, env: calm)
  if seeds > quick_seeds
    test('sim-' + name + '-rest', haven_sim, args: ['--seeds', '@0@:@1@'.format(quick_seeds + 1, seeds), entry[2], '--jobs', '2'],
         suite: ['sim', 'full'], timeout: 1800, env: calm)
  endif
endforeach

schedules = {
  # A replica loses its data and joins again, while the primary never stops waiting for it (K1).
  'rejoin': ['--seeds', '268889:268889', '--freeze', '--replicas', '--arbiter', 'all', '--nodes', '2:3'],
  # During a handback, the leader loads a configuration in which the group cannot be frozen (rule 42).
  'handback-reload': ['--seeds', '20487:20487', '--freeze', '--arbiter', 'all', '--nodes', '2:3'],
  # Automatic tuning shortens the release margin from 100 ms to 8 ms between two releases by the supervisor.
  'shrinking-margin': ['--seeds', '78476:78476', '--freeze', '--arbiter', 'all', '--nodes', '2:3'],
  # A new leader inherits a failover that is not committed, while the group is frozen on the former owner (rule 1).
  'inherited-freeze': ['--seeds', '77003542:77003542', '--bound', '--arbiter', 'all'],
  'jitter': ['--seeds', plain ? '1:100' : '1:8', '--arbiter', 'all', '--nodes', '2:4', '--jitter'],
}
# Disturbances that rarely occur in random schedules, and that must not restart a group or outlast the bound.
foreach name, seed : {'resume-short-lease': 188813, 'switchover-target-lost': 108046, 'canceled-provider': 94039,
                      'listen-after-pause': 162943, 'listen-as-leader': 105127, 'frozen-after-split': 153750}
  schedules += {name: ['--seeds', '@0@:@0@'.format(seed), '--bound', '--arbiter', 'all', '--nodes', '2:3']}
endforeach
# Rare combinations of faults in groups with `instances` or `with`, which must keep a working node in service.
foreach name, seed : {'retry-beside-instance': 8478, 'retry-beside-failing-retry': 22647, 'dependent-without-interface': 52589,
                      'check-beside-failed-dependent': 23403, 'instance-with-failing-check': 71903,
                      'start-during-correction': 194865, 'check-beside-unready-dependent': 258962}
  schedules += {name: ['--seeds', '@0@:@0@'.format(seed), '--availability', '--dependents', '--arbiter', 'all', '--nodes', '2:4']}
endforeach
foreach name, arguments : schedules
  test('sim-' + name, haven_sim, args: [arguments, '--jobs', '2'], suite: 'sim', timeout: 1800, env: calm)
endforeach

# Removes each safety rule from the cluster state machine in turn, and checks that a test fails. Each removal is built separately.
if plain
  test('sim-rules', find_program('../tests/rules/run'), args: '--removals-only', suite: ['sim', 'full'], timeout: 1800, env: calm)
endif
