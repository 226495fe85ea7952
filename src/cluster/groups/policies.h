/* The group settings `restart-with`, `instances`, `on-failure` and `on-stop-failure`, for use in src/cluster
 * only. A provider is a group that another group, the dependent, names in `restart-with`. */
#pragma once

#include "cluster/cluster_internal.h"

/* restart_with.c */
/* Returns whether `provider`, a group that another group names in `restart-with`, has started and is not
 * about to stop. */
bool restart_with_is_provider_ready(const struct cluster *c, uint8_t provider);
struct restart_dependency_digests restart_with_provider_digests(const struct cluster *c, uint8_t g);
/* Stops the running group if a group that it names in `restart-with` has stopped, restarted or moved. */
void restart_with_stop_if_needed(struct cluster *c, uint8_t g);
/* Returns why the setting `restart-with` requires a frozen group to be stopped instead of resumed, or
 * NULL. */
const char *restart_with_frozen_stop_reason(struct cluster *c, uint8_t g);
/* Records that the group `provider`, which was frozen in the epoch `was`, resumes in the epoch `is`. A group
 * that was frozen with it, and names only `provider` in `restart-with`, then needs no restart. */
void restart_with_on_provider_resumed(struct cluster *c, uint8_t provider, struct epoch was, struct epoch is);
/* Returns whether a planned stop of the group `provider` must wait until the groups that name it in
 * `restart-with` have stopped. */
bool restart_with_delays_stop(const struct cluster *c, uint8_t provider);
void restart_with_update_restart_flag(struct cluster *c, uint8_t provider);

/* instances.c */
/* Returns whether the node is online, and reports that the group is starting or has started there. */
bool group_is_running_on(const struct cluster *c, uint8_t g, uint8_t node);
/* Returns whether the setting `instances` lets this node keep or start its instance of the group. */
bool instances_may_run_here(const struct cluster *c, uint8_t g);

/* failure_policy.c */
/* Applies `on-failure` when the leader learns that the group has failed while running on the node. */
void failure_policy_apply(struct cluster *c, uint8_t g, uint8_t node);
/* Returns whether the group has failed to stop on the node, and has `on-stop-failure = fence`. The leader
 * then records a failure, so that the group does not return to the node after the node has been fenced. */
bool failure_policy_fences_failed_stop(const struct cluster *c, uint8_t g, uint8_t node);
/* Returns whether the failed group stays on its owner until an operator acts. */
bool failure_policy_blocks_group(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Restarts a failed group that `on-failure = block` has left on its owner. */
void failure_policy_unblock_group(struct cluster *c, uint8_t g);
/* Returns whether a failure policy forbids moving the colocated groups in the bit mask `unit` now for the
 * reason `why`. */
bool failure_policy_forbids_move(const struct cluster *c, uint64_t unit, enum placement_reason why);
/* Returns why a node that is online must be fenced, or NULL. */
const char *failure_policy_fence_reason(const struct cluster *c, uint8_t node);
/* Makes the leader resign if it must be fenced itself. */
void failure_policy_resign_if_needed(struct cluster *c);
