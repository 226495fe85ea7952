/* Reads and replaces small files as a whole. These functions block on disk I/O. */
#pragma once

#include <stddef.h>
#include <sys/types.h>

/* Reads the file `path` into `buffer`. Returns the number of bytes read, -EFBIG if the file is larger than
 * `size`, or another negative errno. */
ssize_t file_read(const char *path, void *buffer, size_t size);

/* Replaces `path` atomically, so that after a power failure the file has either the old or the new content.
 * Writes PATH.new, flushes it with fsync(), renames it, and flushes the directory. Returns 0 or a negative
 * errno. After an error, `path` is unchanged, unless only the final fsync() of the directory failed. */
int file_replace(const char *path, const void *bytes, size_t n, mode_t mode);

/* Replaces `path` like file_replace(), but also works on a full disk. A second file, PATH.spare, reserves
 * blocks for `capacity` bytes. The new content is written to the spare file in place, and the two files then
 * exchange names. After one call while the disk had free space, later calls of up to `capacity` bytes need no
 * more space. They might still need space if the file system cannot exchange names (NFS). */
int file_replace_preallocated(const char *path, const void *bytes, size_t n, size_t capacity, mode_t mode);

/* Overwrites an existing file in place, which needs no free space. Returns 0, -EINVAL if the size of the file
 * is not `n`, or another negative errno. The write is atomic across a power failure only if it is smaller
 * than a sector. */
int file_overwrite(const char *path, const void *bytes, size_t n);
