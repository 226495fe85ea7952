/* A set of paths that need to be scanned (M3). Each mark is a directory, or a single name in a directory. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct path_set {
        size_t count, capacity;
        char **dir;           /* each string is a directory, followed after its null byte by a name */
        bool needs_full_scan; /* a full scan is needed, because the changes are unknown or too many */
};

void path_set_add_dir(struct path_set *m, const char *dir);
void path_set_add_name(struct path_set *m, const char *dir, const char *name);
/* The pseudo-directory under which path_set_add_inode() marks all names of an inode. No real directory in the
 * tree begins with a slash. */
#define PATH_SET_INODE_DIR "/"
void path_set_add_inode(struct path_set *m, uint64_t inode);
/* Returns the name that is stored after the directory of a mark, or "" if the whole directory is marked. */
const char *path_set_entry_name(const char *dir);
/* Sorts the marks. Removes duplicates, and the names in a directory that is marked as a whole. */
void path_set_sort(struct path_set *m);
/* Moves all marks from `from` to `to`. */
void path_set_move(struct path_set *from, struct path_set *to);
void path_set_clear(struct path_set *m);
bool path_set_has_entries(const struct path_set *m);
