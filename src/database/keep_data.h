/* Decides for all engines when the local data must be kept (replication rule K12).
 *
 * An engine may rewind, overwrite or delete a replica's data because the primary has everything that matters
 * in it. That argument ends when an operator chooses the group's data with `haven database adopt` or
 * --accept-loss, because the chosen data may be older, incomplete or damaged. The cluster therefore records
 * each choice, and the state file records the choice from which the local data derives. While the two differ,
 * the data may only be replaced by a new copy, and the old data is left to the operator. */
#pragma once

#include "database/engine.h"

#define DATA_KEEP_REASON "an operator has chosen other data for the group"

/* Returns true if the local data may be replaced only after a complete copy of it has been set aside. */
static inline bool data_must_be_kept(const struct data_context *d)
{
        return d->desired.stale || d->persistent.restored ||
               (!epoch_is_none(d->desired.choice) && !epoch_equal(d->desired.choice, d->persistent.choice));
}

/* Returns true and sets the status text if this node might have missed a choice. An engine must not begin to
 * resynchronize the data then. */
bool data_keep_is_undecided(struct data_context *d);

/* Records that the data which had to be kept is out of the way, and that the new data derives from `choice`.
 * That is the value of d->desired.choice at the time when the new copy began. */
void data_keep_release(struct data_context *d, struct epoch choice);

/* Invalidates the local data and records that it was restored from a backup. Unless the cluster then chooses
 * this data, the engine must replace it instead of replicating into it, because it may be incomplete. Returns
 * 0 or a negative errno. */
[[nodiscard]] int data_keep_restored(struct data_context *d);

/* Appends to the status text the command that deletes the old data, for a disk that has no room for both the
 * old data and a new copy. */
void data_keep_offer_deletion(struct data_context *d);
