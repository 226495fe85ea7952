/* Block I/O on the arbiter disk, which is a shared device or file.
 *
 * These functions block for as long as the disk takes. They are for helper processes such as haven-disk and
 * for `haven disk`, and must never be called in haven-core. I/O bypasses the page cache (O_DIRECT) if the
 * file system permits it, and a write returns only when the data is on the medium (O_DSYNC). */
#pragma once

#include "quorum/disk/format.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define AREA_TEXT 256

struct area {
        int fd;
        bool block_device;
        bool direct;    /* If false, I/O uses the page cache and is coherent only within this machine. */
        uint64_t bytes; /* Size of the device or file. */
};

/* Opens the disk, read-only unless `write` is set. Returns 0, or a negative errno with an explanation in
 * `why`. */
int area_open(struct area *a, const char *path, bool write, char why[static AREA_TEXT]);
void area_close(struct area *a);

/* area_read() and area_write() transfer exactly `n` bytes at offset `at`. `n` and `at` must be multiples of
 * DISK_BLOCK, and `bytes` must be aligned to DISK_BLOCK. Both functions return 0 or a negative errno, which
 * is -ENODATA for a read past the end. */
int area_read(const struct area *a, uint64_t at, uint8_t *bytes, size_t n);
int area_write(const struct area *a, uint64_t at, const uint8_t *bytes, size_t n);

/* Reads the header and verifies that the disk belongs to `cluster` and has room for `node_count` nodes.
 * Returns 0 if so, -EINVAL if not, or another negative errno if the read fails. On error, `why` explains the
 * problem and the remedy. */
int area_identify(const struct area *a, const char *cluster, uint8_t node_count,
                  struct disk_header *ret_header, char why[static AREA_TEXT]);

/* Reads a consistent snapshot of both records of `node`. `bytes` must hold 2 * DISK_RECORD bytes, and `ret_n`
 * receives the two lengths. Returns 0 or a negative errno, which is -EAGAIN if the records kept changing
 * during the reads. */
int area_read_records(const struct area *a, const struct disk_header *h, uint8_t node, uint8_t *bytes,
                      size_t ret_n[static 2]);
/* Reads the message from node `from` to node `to`, and stores its length in `ret_n`. Returns 0 or a negative
 * errno. */
int area_read_mail(const struct area *a, uint8_t from, uint8_t to, uint8_t *bytes, size_t *ret_n);

/* Checks whether initializing the device as an arbiter disk would destroy other data. Returns true if the
 * device contains such data or cannot be read, and describes the finding in `what` (for example "an XFS file
 * system" or "a partition table"). Returns false if the part of the device that haven could use is blank, or
 * if the device begins with an arbiter header, even a damaged one. Reads up to 10 MB and writes nothing. */
bool area_recognise(const struct area *a, char what[static AREA_TEXT]);
