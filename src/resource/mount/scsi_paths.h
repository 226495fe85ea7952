/* Finds the SCSI devices ("paths") that lead to a disk. They may lie below a multipath device, a partition or
 * a volume. haven-mount needs them for reservations. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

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
int scsi_paths_open(dev_t device, struct scsi_paths *ret_paths, char why[static SCSI_PATHS_ERROR_SIZE]);
void scsi_paths_close(struct scsi_paths *p);
