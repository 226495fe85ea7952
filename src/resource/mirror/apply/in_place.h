/* Appends to a file on a replica, or changes its attributes, without copying the file's content (M25). */
#pragma once

#include "resource/mirror/apply/apply.h"

/* minimum size in bytes; replacing a smaller file costs no more than appending to it */
#define UPDATE_LEAST 32768

struct update {
        uint64_t from;             /* size of the local content */
        uint8_t hash[MIRROR_HASH]; /* hash of the local content */
        bool moved;                /* the file had another name, and is linked as part[TREE_NEW]/number */
        /* A memfd that holds the appended data, at the same offset as in the file. -1 if there is no such
         * data, or if it is stored in a file in the work area. */
        int spool;
        int64_t mtime;      /* the file's mtime before the update */
        struct placed file; /* the file's inode and ctime after the last step of this update */
};

enum update_plan {
        UPDATE_NONE,
        UPDATE_MOVED,      /* the file is complete as part[TREE_NEW]/number */
        UPDATE_ATTRIBUTES, /* ready for update_apply() */
        UPDATE_TAIL        /* the bytes from `from` on must be requested for update_receive() */
};

/* Decides whether an existing file can be reused for the wanted entry, and prepares `*ret_update`. */
enum update_plan update_plan(struct copy *c, const struct wanted *w, uint64_t number,
                             struct update *ret_update);

#define UPDATE_IN_PLACE 1
/* Reads the appended data from the primary's next reply. Returns UPDATE_IN_PLACE if update_apply() must
 * follow, or 0 if the file is complete as part[TREE_NEW]/number. Returns -ENOENT if the file changed in other
 * ways than by appending. Other errors are as for copy_receive(). */
int update_receive(struct copy *c, const struct wanted *w, uint64_t number, struct update *u);
/* Changes the file in the tree. Whatever the result, update_finish() must follow. */
int update_apply(struct copy *c, const struct wanted *w, uint64_t number, struct update *u);
/* Waits for the data to reach the disk, and records the file in the manifest. If `error` is set, undoes the
 * append instead. */
int update_finish(struct copy *c, const struct wanted *w, uint64_t number, struct update *u, int error);

/* Undoes an append that a crash has interrupted, if `name` in part[TREE_NEW] is the undo record of an
 * append. */
void update_recover(const struct copy *c, const char *name);
/* Returns true if this replica has recently appended to a file that had the content `hash`. That content then
 * still exists, as the beginning of the longer file. */
bool update_has_extended(const struct copy *c, const uint8_t hash[static MIRROR_HASH]);
