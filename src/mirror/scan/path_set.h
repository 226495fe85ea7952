/* A set of paths that need to be scanned (mirror rule M3). Each entry is a directory, or a single name in a
 * directory. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct path_set {
        size_t count, capacity;
        char **dir;           /* each string is a directory, followed after its null byte by a name */
        bool needs_full_scan; /* a full scan is needed, because the changes are unknown or too many */
};

void path_set_add_dir(struct path_set *m, const char *dir);
void path_set_add_name(struct path_set *m, const char *dir, const char *name);
/* Adds the entry that `path` has in its parent directory. The root has none. */
void path_set_add_path(struct path_set *m, const char *path);
/* A special directory name in a path set. An entry with this directory has an inode number as its name, and
 * stands for all hard links of that inode. Real directories are relative paths, so none begins with a
 * slash. */
#define PATH_SET_INODE_DIR "/"
void path_set_add_inode(struct path_set *m, uint64_t inode);
/* Returns the file name of a path set entry, which is stored after the null byte of `dir`. Returns "" if the
 * entry stands for the whole directory. */
const char *path_set_entry_name(const char *dir);
/* Sorts the paths. Removes duplicates, and single names whose whole directory is also in the set. */
void path_set_sort(struct path_set *m);
/* Moves all paths from `from` to `to`. */
void path_set_move(struct path_set *from, struct path_set *to);
/* Removes and returns the last entry, which the caller must free. Returns NULL if there is none. */
char *path_set_pop(struct path_set *m);
#define auto_paths __attribute__((cleanup(path_set_clear)))
void path_set_clear(struct path_set *m);
bool path_set_has_entries(const struct path_set *m);
