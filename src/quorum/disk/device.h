/* Block I/O on the arbiter disk, the shared device or file that serves as the quorum tiebreaker.
 *
 * These functions block for as long as the disk takes. They are for helper processes such as haven-disk and
 * for `haven disk`, and must never be called in haven-core. I/O bypasses the page cache (O_DIRECT) if the
 * file system permits it, and a write returns only when the data is on the medium (O_DSYNC). */
#pragma once

#include "quorum/disk/format.h"

#include <stddef.h>
#include <stdint.h>

#define DISK_ERROR_SIZE 256

struct disk_device {
        int fd;
        bool block_device;
        /* True if O_DIRECT is in use. Otherwise I/O goes through the page cache, and is coherent only within
         * this machine. */
        bool direct;
        uint64_t bytes; /* Size of the device or file. */
};

/* Opens the disk, read-only unless `write` is set. Returns 0, or a negative errno with an explanation in
 * `why`. */
[[nodiscard]] int disk_device_open(struct disk_device *device, const char *path, bool write,
                                   char why[static DISK_ERROR_SIZE]);
void disk_device_close(struct disk_device *device);

/* disk_device_read() and disk_device_write() transfer exactly `n` bytes at offset `at`. `n` and `at` must be
 * multiples of DISK_BLOCK_SIZE, and `bytes` must be aligned to DISK_BLOCK_SIZE. Both functions return 0 or a
 * negative errno, which is -ENODATA for a read past the end. */
[[nodiscard]] int disk_device_read(const struct disk_device *device, uint64_t at, uint8_t *bytes, size_t n);
int disk_device_write(const struct disk_device *device, uint64_t at, const uint8_t *bytes, size_t n);

/* Reads the header and verifies that the disk belongs to `cluster` and has room for `node_count` nodes.
 * Returns 0 if so, -EINVAL if not, or another negative errno if the read fails. On error, `why` explains the
 * problem and the remedy. */
[[nodiscard]] int disk_device_verify_header(const struct disk_device *device, const char *cluster,
                                            uint8_t node_count, struct disk_header *ret_header,
                                            char why[static DISK_ERROR_SIZE]);

/* Reads a consistent snapshot of the two vote records that `node` writes alternately. `bytes` must hold 2 *
 * DISK_RECORD_SIZE bytes, and `ret_n` receives the two lengths. Returns 0 or a negative errno, which is
 * -EAGAIN if the records kept changing during the reads. */
[[nodiscard]] int disk_device_read_records(const struct disk_device *device, const struct disk_header *h,
                                           uint8_t node, uint8_t *bytes, size_t ret_n[static 2]);
/* Reads the message from node `from` to node `to`, and stores its length in `ret_n`. Returns 0 or a negative
 * errno. */
[[nodiscard]] int disk_device_read_message(const struct disk_device *device, uint8_t from, uint8_t to,
                                           uint8_t *bytes, size_t *ret_n);

/* Checks whether initializing the device as an arbiter disk would destroy other data. Returns true if the
 * device contains such data or cannot be read, and describes the finding in `what` (for example "an XFS file
 * system" or "a partition table"). Returns false if the part of the device that haven could use is blank, or
 * if the device begins with an arbiter header, even a damaged one. Reads up to 10 MB and writes nothing. */
bool disk_device_has_foreign_data(const struct disk_device *device, char what[static DISK_ERROR_SIZE]);
/* Returns -ESTALE if the disk no longer has the UUID in `header`, and otherwise 0 or a read error. A
 * reinitialized disk has lost the votes that were stored on it. */
int disk_device_check_uuid(const struct disk_device *device, const struct disk_header *header);
