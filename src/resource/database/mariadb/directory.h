/* Directory helpers for the MariaDB engine and haven-data-copy. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Removes the contents of `directory`, but not the directory itself. Does not cross mount points. Returns 0,
 * also if the directory does not exist, or a negative errno. */
int files_empty(const char *directory);
/* Returns the disk usage of `directory` in bytes, excluding its top-level entry `but`, which may be NULL. */
uint64_t files_size(const char *directory, const char *but);
/* Like files_size(), but also excludes the binary logs and relay logs, which mariadb-backup does not copy. */
uint64_t files_copy_size(const char *directory, const char *but);
/* Calls fsync() on a directory. Returns 0 or a negative errno. */
int files_sync_directory(const char *path);
/* Splits an absolute path. Copies the directory to `ret_directory`, and returns the file name. */
const char *files_split(const char *path, char *ret_directory, size_t size);
