/* content.h - reads what a file is, and says whether it held still meanwhile (M4). */
#pragma once

#include "mirror/look.h"

enum content_read {
        CONTENT_READ,
        CONTENT_LATER,   /* it has changed a moment ago, or while it was read */
        CONTENT_PARTIAL, /* a large new file that is still being written; it does not count as lag yet */
        CONTENT_GONE,
        CONTENT_FOREIGN, /* a virtual machine runs from it */
        CONTENT_ERROR    /* `errno` of it is in look->why */
};

/* Tries whether the file system of that directory gives any two changes different times, and returns it. Until then it is
 * taken for one that does not. */
bool content_learn(int dir);
/* M4: so many ns after its last change a file can be read: two ticks of the clock by which changes are dated, or 0 where
 * they are told apart. Who has it open for writing makes it two ticks everywhere. */
int64_t content_rest(void);

/* Whether somebody has it open for writing, or mapped so; false where nobody can know. */
bool content_is_written(int fd);

/* Adds that range of the file to `l->hash`. 0 or a negative errno. */
int content_hash_more(struct look *l, int fd, uint64_t from, uint64_t to);

/* Has the disk fetch the beginning of a file that is read soon. */
void content_fetch(int fd, const char *name);

/* Whether the file `name` in `fd` begins with that content, whole. */
bool content_begins(struct look *l, int fd, const char *name, const struct item *with);

/* The hash of the first `size` bytes of an open file. 0 or a negative errno. */
int content_hash(struct look *l, int fd, uint64_t size, uint8_t hash[static MIRROR_HASH]);
/* As content_of(), from the open file itself and without its extended attributes. `size` is the file's size a moment ago, or -1 if
 * the caller does not know it; a small size skips the tests that apply to large files only. */
enum content_read content_in_place(struct look *l, int file, const char *dir, const char *name, uint64_t seen,
                                   int64_t size, struct item *ret_item, int64_t *ret_ctime);

/* Of the file `name` in `fd`, which is `dir`; `seen` is its inode, and LATER whatever another file has there by now.
 * `*ret_ctime` is when it was so; 0: it goes on changing. The item's extra is the caller's. */
enum content_read content_of(struct look *l, int fd, const char *dir, const char *name, uint64_t seen,
                             struct item *ret_item, int64_t *ret_ctime);
