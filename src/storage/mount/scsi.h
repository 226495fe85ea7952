/* Reads and changes the persistent reservations of a SCSI disk through one path. Uses the SPC-4 commands
 * PERSISTENT RESERVE IN and OUT with the kernel's SG_IO.
 *
 * The kernel's own interface (linux/pr.h) is not used. Before Linux 6.5 it cannot read the registered keys,
 * and it always requests persistence across power loss (APTPL), which some disks refuse. */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define SCSI_KEYS_MAX 128

/* The reservation keys that are registered on a disk. Only hosts with a registered key may write. A key
 * appears once for each path on which it was registered. */
struct scsi_keys {
        size_t count;
        uint64_t key[SCSI_KEYS_MAX];
};

/* The key and type of a disk's current SCSI reservation. */
struct scsi_reservation {
        uint64_t key; /* 0 if there is no reservation. */
        uint8_t type;
};
#define SCSI_WRITE_EXCLUSIVE_REG_ONLY 5 /* "Write exclusive, registrants only". Any host may read. */

enum scsi_service_action {
        /* Replaces this path's registered key with `other`, or unregisters it if `other` is 0. Fails with a
         * reservation conflict if `key` is not the path's current key. */
        SCSI_REGISTER = 0,
        SCSI_RESERVE = 1,
        SCSI_CLEAR = 3, /* Removes all keys and the reservation. */
        /* Removes the key `other`, so that its node cannot write any more. Commands of that node that are
         * already in progress still complete, which takes a moment. PREEMPT AND ABORT (5) would cancel them,
         * but on the SCSI target of some kernels it hangs forever and blocks all later commands. */
        SCSI_PREEMPT = 4,
        SCSI_REGISTER_IGNORE_EXISTING = 6, /* Sets this path's key to `other`, whatever it was. */
};

/* These return 0 or a negative errno: -EBADE for a reservation conflict, -EOPNOTSUPP if the disk does not
 * support the command, and -EIO or another value if the disk does not respond. Each SCSI command times out
 * after 5 seconds. */
[[nodiscard]] int scsi_read_keys(int fd, struct scsi_keys *ret_keys);
int scsi_read_reservation(int fd, struct scsi_reservation *ret_holder);
int scsi_change_reservation(int fd, enum scsi_service_action change, uint64_t key, uint64_t other);

/* Finds the SCSI devices ("paths") that lead to a disk. They may lie below a multipath device, a partition or
 * a volume. haven-mount needs them for reservations. */

#define SCSI_PATHS_MAX 32

struct scsi_paths {
        size_t count;
        int fd[SCSI_PATHS_MAX]; /* Opened read-only, for SG_IO. */
        char name[SCSI_PATHS_MAX][32];
};

#define SCSI_PATHS_ERROR_SIZE 200
/* Opens all paths that can be opened. Returns 0, or a negative errno with an explanation in `why`. Fails if
 * there is no usable path, if the device spans several disks, or if the disk has other partitions, which a
 * reservation would also block. */
[[nodiscard]] int scsi_paths_open(dev_t device, struct scsi_paths *ret_paths,
                                  char why[static SCSI_PATHS_ERROR_SIZE]);
void scsi_paths_close(struct scsi_paths *p);
