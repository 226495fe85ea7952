/* Reads, writes and replaces small files. These functions block on disk I/O. */
#pragma once

#include <stddef.h>
#include <stdio.h>
#include <sys/types.h>

/* Reads the file `path` into `buffer`. Returns the number of bytes read, -EFBIG if the file is larger than
 * `size`, or another negative errno. */
[[nodiscard]] ssize_t file_read(const char *path, void *buffer, size_t size);

/* Like file_read(), but appends a NUL, which `size` includes. After an error, `text` is empty. */
[[nodiscard]] ssize_t file_read_text(const char *path, char *text, size_t size);

/* Like file_read_text(), but truncates a longer file instead of failing. */
[[nodiscard]] ssize_t file_read_head(const char *path, char *text, size_t size);

/* Reads as much of the first line as fits, without the newline. Returns 0 or a negative errno. After an error,
 * `line` is empty. */
[[nodiscard]] int file_read_line(const char *path, char *line, size_t size);

/* Returns the decimal number at the start of the file, or `fallback` if no number can be read. */
long long file_read_number(const char *path, long long fallback);

/* Reads exactly `n` bytes at `offset`. Returns 0, -ENODATA if the file ends earlier, or another negative
 * errno. */
[[nodiscard]] int file_read_at(const char *path, void *bytes, size_t n, off_t offset);

/* Reads a file of at most `limit` bytes into a NUL-terminated buffer that the caller frees. Returns the length,
 * -EFBIG or another negative errno. After an error, `*ret_text` is NULL. */
[[nodiscard]] ssize_t file_read_all(const char *path, size_t limit, char **ret_text);

/* Returns true if the file is readable and consists of exactly these `n` bytes. */
bool file_has_content(const char *path, const void *bytes, size_t n);

/* Opens a file for reading, typically into an `auto_fclose` variable. Returns NULL and sets errno on failure. */
FILE *file_open_stream(const char *path);

/* Writes to an existing file of the kernel, such as a sysctl or a cgroup's file. Returns 0 or a negative
 * errno. */
[[nodiscard]] int file_write_value(const char *path, const char *text);

/* Creates or truncates a file and writes `text`, without flushing it to disk. Returns 0 or a negative errno. */
[[nodiscard]] int file_write_text(const char *path, const char *text, mode_t mode);

/* Flushes a file or a directory to disk. Returns 0 or a negative errno. */
[[nodiscard]] int file_sync(const char *path);

/* Replaces `path` atomically, so that after a power failure the file has either the old or the new content.
 * Writes PATH.new, flushes it with fsync(), renames it, and flushes the directory. Returns 0 or a negative
 * errno. After an error, `path` is unchanged, unless only the final fsync() of the directory failed. */
[[nodiscard]] int file_replace(const char *path, const void *bytes, size_t n, mode_t mode);

/* Replaces `path` like file_replace(), but also works on a full disk. A second file, PATH.spare, reserves
 * blocks for `capacity` bytes. The new content is written to the spare file in place, and the two files then
 * exchange names. After one call while the disk had free space, later calls of up to `capacity` bytes need no
 * more space. They might still need space if the file system cannot exchange names (NFS). */
[[nodiscard]] int file_replace_preallocated(const char *path, const void *bytes, size_t n, size_t capacity,
                                            mode_t mode);

/* Overwrites an existing file in place, which needs no free space. Returns 0, -EINVAL if the size of the file
 * is not `n`, or another negative errno. The write is atomic across a power failure only if it is smaller
 * than a sector. */
[[nodiscard]] int file_overwrite(const char *path, const void *bytes, size_t n);
