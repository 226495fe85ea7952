/* Creates, lists and syncs directories. The functions that return an int return 0 or a negative errno. */
#pragma once

#include <dirent.h>
#include <sys/types.h>

/* Creates a directory. An existing entry of any type counts as success. Also sets errno on failure. */
[[nodiscard]] int directory_create(const char *path, mode_t mode);

/* Creates the missing directories above `path` with mode 0755, and makes them durable. Errors are ignored,
 * because the caller's attempt to create `path` reports them. */
void directory_create_parents(const char *path);

/* Removes as much as possible of `path` and its contents. Follows no symbolic link, and skips other file
 * systems. */
void directory_remove_tree(const char *path);

/* Returns the next entry other than "." and "..". Returns NULL at the end, or if `directory` is NULL. */
const struct dirent *directory_next(DIR *directory);

/* Calls fsync() on the directory that contains `path`. Call this after the entry was created, renamed or
 * removed. */
[[nodiscard]] int directory_sync_parent(const char *path);
