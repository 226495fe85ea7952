cluster_sources = files(
  'cluster.c', 'command.c', 'document.c', 'document_decode.c', 'document_encode.c', 'reason_code.c', 'release.c', 'version.c', 'wait.c',
  'arbiter/arbiter.c', 'arbiter/cas_arbiter.c', 'arbiter/fence_arbiter.c', 'arbiter/strong_arbiter.c',
  'arbiter/witness_vote.c', 'consensus/election.c', 'consensus/fencing.c', 'consensus/leader.c', 'consensus/member_state.c',
  'consensus/membership.c', 'consensus/persistence.c', 'consensus/receive.c', 'consensus/send.c', 'consensus/shutdown.c',
  'consensus/voters.c', 'freeze/freeze.c', 'freeze/handback.c', 'freeze/park.c', 'groups/detach.c',
  'groups/everywhere.c', 'groups/keep.c', 'groups/failure_policy.c', 'groups/instances.c', 'groups/lock.c', 'groups/maintenance.c',
  'groups/migration.c', 'groups/owner_history.c', 'groups/ownership.c', 'groups/ownership_event.c',
  'groups/remedy.c', 'groups/reports.c', 'groups/restart_with.c', 'groups/start_order.c', 'groups/unconfigured.c', 'placement/assignment.c',
  'placement/early_probe.c', 'placement/eligibility.c', 'placement/obstacles.c',
  'placement/leader_decisions.c', 'placement/placement.c', 'placement/planned.c', 'placement/retry.c', 'placement/what_if.c',
  'replication/mirror_placement.c', 'replication/replication.c', 'consensus/forced_quorum.c', 'consensus/history.c', 'consensus/old_peers.c',
  'replication/fetch.c', 'replication/handover.c', 'replication/slow_replicas.c', 'replication/status_text.c',
  'replication/sync_set.c', 'status/explain.c',
  'status/placement_text.c', 'status/queries.c', 'status/quorum_status.c',
  'timing/delay_stats.c', 'timing/pauses.c', 'timing/restart_cost.c', 'timing/timing.c', 'timing/tuning.c')
cluster_lib = static_library('cluster', cluster_sources, include_directories: inc, dependencies: base, c_args: optimize_sanitized)
cluster = declare_dependency(link_with: cluster_lib, include_directories: inc, dependencies: base)
