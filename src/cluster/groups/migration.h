/* Live migration, which moves a running resource such as a virtual machine to another node without restarting
 * it (rule 37). These functions are for use in src/cluster only. */
#pragma once

#include "cluster/cluster_internal.h"

/* The part of the source and the target. */
/* Returns the phase that this node reports. */
enum migration_phase migration_reported_phase(const struct cluster *c, uint8_t g);
/* Continues, in a new haven-core, the migration that the state file records. `was` is the group's state in
 * shared memory. */
void migration_resume(struct cluster *c, uint8_t g, enum ownership_state was);
void migration_update(struct cluster *c, uint8_t g);
void migration_handle_event(struct cluster *c, uint8_t g, const struct cluster_event *event);
/* Ends the target's part in a migration. Must be called when the group is about to be stopped on this
 * node. */
void migration_on_group_stopping(struct cluster *c, uint8_t g);

/* Returns whether this node, as the source, must keep the group running for a live migration instead of
 * stopping it for the switchover. */
bool migration_keeps_source_running(const struct cluster *c, uint8_t g);
/* Returns whether this node, as the target, must not yet report that it is ready to take over the group
 * (OWNERSHIP_WARM). That report would make the source stop the group instead of migrating it. */
bool migration_delays_ready_report(const struct cluster *c, uint8_t g);
/* Prepares this node, as the target, to receive the resource. Returns false if that is not possible now.
 * After a result of true, the caller enters OWNERSHIP_STARTING. */
bool migration_begin_receiving(struct cluster *c, uint8_t g);
/* Returns whether this node, as the target, expects nothing more from the migration, and can complete the
 * start as soon as the source has released the group. */
bool migration_target_may_finish_start(const struct cluster *c, uint8_t g);

/* The leader's part. */
/* Records a live migration, if one is possible, after the leader has assigned the group to a node. `previous`
 * is the epoch before that assignment. */
void migration_begin_if_possible(struct cluster *c, uint8_t g, struct assignment *a, struct epoch previous);
/* Removes the record of a live migration from the assignment when that is safe. Returns true if the leader
 * must not move the group yet. */
bool migration_update_as_leader(struct cluster *c, uint8_t g, const struct assignment *a);
/* Describes a migration in progress for the status. */
void migration_status(const struct cluster *c, uint8_t g, const struct assignment *a, struct state_reason *r);

/* Returns whether the target of the migration is still the owner. */
static inline bool migration_target_is_still_owner(const struct assignment *a, const struct migration *m)
{
        return a && a->owner == m->target && epoch_equal(a->epoch, m->epoch);
}
