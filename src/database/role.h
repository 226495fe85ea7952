/* The role state machine of all engines. A role is a sequence of phases. Each loop iteration runs them from the
 * beginning, and ends with the first phase that does not return DATA_STEP_NEXT:
 *
 *   primary   start_as_primary, and then promote if the server is not the primary yet;
 *             otherwise update_sync_set, the entry into a newer epoch, and serve
 *   replica   demote, resynchronize, start_as_replica, follow
 *
 * The last phase of a sequence never returns DATA_STEP_NEXT. iteration.c decides which role is permitted. */
#pragma once

#include "database/engine.h"

struct data_role_phases {
        /* Runs the server under haven's control, on the local data or on a new database. A server that is not
         * the primary stays read-only. Called only if d->desired.epoch has not ended and the data may be used. */
        enum data_step_result (*start_as_primary)(struct data_context *d);
        /* Makes the server accept writes. From its first write on, the server must wait for the replicas in
         * d->desired.wait (replication rule K4). Must call data_role_enter_epoch() before that write. */
        enum data_step_result (*promote)(struct data_context *d);
        /* Applies d->desired.wait to a primary. Returns DATA_STEP_NEXT only if that is in effect, because the
         * server may then enter a newer epoch. */
        enum data_step_result (*update_sync_set)(struct data_context *d);
        /* Does the periodic work of a primary, and sets the status text. */
        enum data_step_result (*serve)(struct data_context *d);

        /* Ends a server's writes, and any work for a former primary. NULL if follow() does that. */
        enum data_step_result (*demote)(struct data_context *d);
        /* Replaces or rewinds data that cannot replicate (replace_data.h). NULL if replication does that. */
        enum data_step_result (*resynchronize)(struct data_context *d);
        /* Runs the server read-only under haven's control. */
        enum data_step_result (*start_as_replica)(struct data_context *d);
        /* Replicates from d->desired.owner if data_should_replicate_from_peer(), and otherwise from no node. */
        enum data_step_result (*follow)(struct data_context *d);
};

/* Each takes one step toward the role. */
enum data_step_result data_role_step_as_primary(struct data_context *d);
enum data_step_result data_role_step_as_replica(struct data_context *d);

/* Calls data_begin_primary_epoch(). Returns false and sets the status text on failure. */
bool data_role_enter_epoch(struct data_context *d);

/* Returns true if the cluster has assigned the group to this node again, in an epoch that it has not entered. */
static inline bool data_role_has_newer_epoch(const struct data_context *d)
{
        return epoch_compare(d->desired.epoch, d->persistent.led) > 0;
}

/* Returns true if another node is the primary and this node is to replicate from it. */
static inline bool data_should_replicate_from_peer(const struct data_context *d)
{
        return d->desired.goal == DATA_GOAL_REPLICA && d->desired.owner != DATA_NO_NODE &&
               d->desired.owner != d->settings.self;
}

/* Returns the name of d->desired.owner, which must be a node. */
static inline const char *data_primary_name(const struct data_context *d)
{
        return d->settings.node[d->desired.owner].name;
}
