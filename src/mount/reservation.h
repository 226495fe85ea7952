/* SCSI reservations (`guard = reservation`), with which the disk itself rejects writes from all nodes except
 * the owner of the group. Used by haven-mount.
 *
 * A node that mounts the disk registers its key (claim.h) on every path, and preempts all older keys. A node
 * that hangs and then resumes can no longer write, so the next owner needs no proof that the node is off. */
#pragma once

#include "mount/mount.h"

/* Registers this node's key, reserves the disk and preempts earlier owners. Fails if the disk has a newer or
 * foreign key, or cannot be reserved. */
void reservation_take(const struct work *w);

enum reservation_state {
        RESERVATION_OURS,
        RESERVATION_LOST,    /* The machine named in `who` has taken over. */
        RESERVATION_UNKNOWN, /* The disk does not respond. */
};
#define RESERVATION_WHO 80
/* Verifies and maintains the reservation. Also preempts older keys that were registered late, and registers
 * on paths that have appeared since. `*paths_seen` is the number of registered paths from the previous call,
 * and must be 0 for the first. */
enum reservation_state reservation_hold(const struct work *w, size_t *paths_seen,
                                        char who[static RESERVATION_WHO]);
/* Releases the reservation, unless it is already lost. The disk stays reserved while a preempted node may
 * still have it mounted, because that node's unwritten data is outdated and must not reach the disk. The next
 * owner then takes over the reservation. */
void reservation_give(const struct work *w);

/* Returns true if both devices are on the same disk, and `key` is registered there. */
bool reservation_covers(dev_t device, dev_t other, uint64_t key);

/* The state that claim_hold() keeps between calls. Initialize it to zero. */
struct held {
        size_t paths; /* See reservation_hold(). */
        int lease;    /* See lease_hold(). */
};
/* These call the reservation functions above or the disk heartbeat functions (lease.h), depending on the
 * settings. */
void claim_take(const struct work *w);
enum reservation_state claim_hold(const struct work *w, struct held *held, char who[static RESERVATION_WHO]);
void claim_give(const struct work *w);
/* The keeper is a process that calls claim_hold() periodically while the file system is mounted. It exits
 * when the claim is lost, which haven-core notices at once. */
void keeper_start(const struct work *w);
bool keeper_runs(const struct work *w);
void keeper_end(const struct work *w);
