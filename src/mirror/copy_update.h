/* copy_update.h - appends to a file of the replica, or changes its attributes, without copying its content (M25). */
#pragma once

#include "mirror/copy.h"

#define UPDATE_LEAST 32768 /* bytes; a smaller file is replaced, which costs no more than an append */

struct update {
        uint64_t from;             /* the size of the content that is here, */
        uint8_t hash[MIRROR_HASH]; /* and its hash */
        bool moved;                /* the file had another name, and is linked as part[TREE_NEW]/number */
        int spool;          /* the appended data, at its offset; -1: in the work area, or there is none */
        int64_t mtime;      /* of the file before the update */
        struct placed file; /* as this update last left it */
};

enum update_plan {
        UPDATE_NONE,
        UPDATE_MOVED,      /* the file is complete as part[TREE_NEW]/number */
        UPDATE_ATTRIBUTES, /* ready for update_apply() */
        UPDATE_TAIL        /* the bytes from `from` on must be requested for update_receive() */
};

enum update_plan update_plan(struct copy *c, const struct wanted *w, uint64_t number,
                             struct update *ret_update);

#define UPDATE_IN_PLACE 1
/* Reads the primary's next answer. UPDATE_IN_PLACE: ready for update_apply(). 0: the file is complete as part[TREE_NEW]/number.
 * -ENOENT: the file has not only grown. Other errors as copy_receive(). */
int update_receive(struct copy *c, const struct wanted *w, uint64_t number, struct update *u);
/* Changes the file in the tree. Whatever the result, update_finish() must follow. */
int update_apply(struct copy *c, const struct wanted *w, uint64_t number, struct update *u);
/* Waits for the disk and records the file in the manifest. With an `error`, takes back what was appended. */
int update_finish(struct copy *c, const struct wanted *w, uint64_t number, struct update *u, int error);

/* Takes back an append that a crash has interrupted, if `name` in part[TREE_NEW] is the record of one. */
void update_recover(const struct copy *c, const char *name);
/* Whether that content was recently extended here, and is therefore the beginning of a file. */
bool update_has_extended(const struct copy *c, const uint8_t hash[static MIRROR_HASH]);
