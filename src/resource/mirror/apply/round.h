/* A round is a portion of a batch that is small enough to fit into memory. This header is private to apply.c
 * and files.c. */
#pragma once

#include "resource/mirror/apply/in_place.h"

/* How far the new file of an entry has been prepared. */
enum made {
        MADE_NOT, /* not available at present */
        /* the whole file has been requested */
        MADE_ASKED,
        MADE_TAIL,    /* the appended part has been requested */
        MADE_CHANGED, /* the reply has shown that the file changed in other ways than by appending */
        MADE_UPDATE,  /* the file in the tree is to be changed in place */
        MADE_NEW,     /* complete in the work area */
        MADE_SMALL,   /* being created by small_files.c */
        MADE_ALIKE,   /* a hard link to another file of this round */
        MADE_PLACED   /* placed in the tree */
};

/* One entry of a round. */
struct piece {
        struct wanted w;
        uint64_t number;
        enum made made;
        size_t alike;
        struct small_file *small;
        struct placed placed;
        struct update update;
        int error; /* result of update_apply() */
};

struct round {
        struct copy *copy;
        size_t count;
        uint64_t bytes;
        struct piece *piece;     /* array of COPY_ROUND entries */
        size_t answered;         /* the entries before this index have no outstanding request */
        size_t open, open_bytes; /* number and total size of the outstanding requests */
        int error;
};

/* Fills the round with the next entries of `part` that the current batch has not yet attempted to apply. */
void round_collect(struct round *r, enum wanted_part part);
/* Returns true if the entry requires no change to the tree. */
bool round_is_done(struct copy *c, const struct wanted *w);
/* Records the result for an entry. `error` is 0 or a negative errno. */
void round_finish(struct copy *c, const struct wanted *w, int error);
/* Applies all files and symbolic links of the batch. Returns 0, or a negative errno if the batch was
 * aborted. */
int round_files(struct round *r, uint64_t told);
