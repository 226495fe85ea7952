/* SCSI reservations (`guard = reservation`), with which the disk itself rejects writes from all nodes except
 * the owner of the group. Used by haven-mount.
 *
 * A node that mounts the disk registers its key (claim.h) on every path, and preempts all older keys. A node
 * that hangs and then resumes can no longer write, so the next owner needs no proof that the node is off. */
#pragma once

#include "storage/mount/mount.h"

/* Registers this node's key, reserves the disk and preempts earlier owners. Fails if the disk cannot be
 * reserved, or has a key from a later assignment of the group or from outside the cluster. */
void reservation_acquire(const struct mount_params *params);

enum reservation_state {
        RESERVATION_OURS,
        /* Another machine has taken over the disk. Its name is returned in the parameter `who`. */
        RESERVATION_LOST,
        RESERVATION_UNKNOWN, /* The disk does not respond. */
};
#define RESERVATION_OWNER_NAME_SIZE 80
/* Checks that this node still holds the reservation, and repairs it if necessary: removes the keys of earlier
 * owners that have registered since the last call, and registers this node's key on new paths. `*paths_seen`
 * carries the number of registered paths from one call to the next, and must be 0 for the first call. */
enum reservation_state reservation_maintain(const struct mount_params *params, size_t *paths_seen,
                                            char who[static RESERVATION_OWNER_NAME_SIZE]);
/* Releases the reservation, unless it is already lost. There is one exception: the disk stays reserved if a
 * node that this node has preempted may still have the file system mounted. That node's unwritten data is
 * outdated and must not reach the disk. The next owner then takes over the reservation. */
void reservation_release(const struct mount_params *params);

/* Returns true if both devices are on the same disk, and the SCSI reservation key `key` is registered
 * there. */
bool reservation_is_shared_by_devices(dev_t device, dev_t other, uint64_t key);

/* The state that claim_renew() keeps between calls. Initialize it to zero. */
struct claim_renewal_state {
        /* For a SCSI reservation: the number of paths on which this node's key is registered. */
        size_t path_count;
        int heartbeat_fd; /* For a disk heartbeat: the open descriptor of the partition, or 0. */
};
/* These functions acquire, maintain and release this node's claim on the disk. They use the disk heartbeat
 * (disk_heartbeat.h) if `params->lease` is set, and otherwise the SCSI reservation functions above. */
void claim_acquire(const struct mount_params *params);
enum reservation_state claim_renew(const struct mount_params *params, struct claim_renewal_state *held,
                                   char who[static RESERVATION_OWNER_NAME_SIZE]);
void claim_release(const struct mount_params *params);
/* These functions control a background process that calls claim_renew() periodically while the file system is
 * mounted. The process exits when another machine takes over the disk, and haven-core notices the exit at
 * once. */
void claim_renewer_start(const struct mount_params *params);
bool claim_renewer_is_running(const struct mount_params *params);
void claim_renewer_stop(const struct mount_params *params);
