/* A set of paths that need to be scanned (M3). Each mark is a directory, or a single name in a directory. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct marks {
        size_t count, room;
        char **dir; /* each string is a directory, followed after its null byte by a name */
        bool whole; /* a full scan is needed, because the changes are unknown or too many */
};

void marks_add(struct marks *m, const char *dir);
void marks_add_name(struct marks *m, const char *dir, const char *name);
/* The pseudo-directory under which marks_add_inode() marks all names of an inode. No real directory in the
 * tree begins with a slash. */
#define MARKS_INODES "/"
void marks_add_inode(struct marks *m, uint64_t inode);
/* Returns the name that is stored after the directory of a mark, or "" if the whole directory is marked. */
const char *marks_name(const char *dir);
/* Sorts the marks. Removes duplicates, and the names in a directory that is marked as a whole. */
void marks_sort(struct marks *m);
/* Moves all marks from `from` to `to`. */
void marks_move(struct marks *from, struct marks *to);
void marks_clear(struct marks *m);
bool marks_any(const struct marks *m);
