/* marks.h - what has to be looked at (M3): directories, or single names in them. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct marks {
        size_t count, room;
        char **dir; /* behind its end stands the name */
        bool whole; /* everything: nobody knows where, or too many to name */
};

void marks_add(struct marks *m, const char *dir);
void marks_add_name(struct marks *m, const char *dir, const char *name);
/* All names of that file: of a directory that cannot be, for it begins with a slash. */
#define MARKS_INODES "/"
void marks_add_inode(struct marks *m, uint64_t inode);
/* "": all of the directory. */
const char *marks_name(const char *dir);
/* Sorted, each once, and no names of a directory of which all is marked. */
void marks_sort(struct marks *m);
/* All of `from`, which is empty afterwards. */
void marks_move(struct marks *from, struct marks *to);
void marks_clear(struct marks *m);
bool marks_any(const struct marks *m);
