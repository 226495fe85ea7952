/* Remembers the files, links and directories that a replica has received recently ("arrivals"). A rename
 * reaches the replica as a new name followed by a deletion. A deletion that matches an arrival is therefore a
 * rename, and the file does not go to the trash (mirror rule M30). */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct arrival {
        uint64_t key; /* hash of the file's content and mtime, or of its inode; 0 if the slot is free */
        /* how often the key was added; the caller decrements this for each deletion that it recognizes as a
         * rename */
        uint32_t count;
        char *path; /* path of the last file that was received with this key; may be NULL */
};

/* The recently received files, in two hash tables. A zeroed struct is empty. */
struct arrivals {
        struct arrival_set {
                struct arrival *slot;
                size_t used, size;
        } set[2]; /* the newer set, then the older set */
};

/* Records that a file with this key has arrived from the primary. `path` may be NULL. The arrival is ignored
 * if the table is full or memory is exhausted. */
void arrivals_add(struct arrivals *a, uint64_t key, const char *path);
/* Returns the record for `key`, or NULL if the key is unknown or its `count` has dropped to 0. */
struct arrival *arrivals_find(struct arrivals *a, uint64_t key);
/* Forgets the keys that were added before the previous call of this function. A key thus survives exactly one
 * call. */
void arrivals_expire(struct arrivals *a);
