/* copy_round.h - a round is a part of a batch that is small enough for memory. Private to copy.c and copy_files.c. */
#pragma once

#include "mirror/copy_update.h"

enum made {
        MADE_NOT, /* it cannot be had now */
        MADE_ASKED,
        MADE_TAIL,    /* the appended part is requested */
        MADE_CHANGED, /* the answer has shown that the file has not only grown */
        MADE_UPDATE,  /* the file in the tree is to be changed in place */
        MADE_NEW,     /* lies in the work area */
        MADE_SMALL,   /* is made meanwhile: copy_small.c */
        MADE_ALIKE,   /* as another of this round, which is the same file */
        MADE_PLACED   /* is in the tree */
};

struct piece {
        struct wanted w;
        uint64_t number;
        enum made made;
        size_t alike;
        struct small_file *small;
        struct placed placed;
        struct update update;
        int error; /* of update_apply() */
};

struct round {
        struct copy *copy;
        size_t count;
        uint64_t bytes;
        struct piece *piece;     /* COPY_ROUND of them */
        size_t answered;         /* the pieces before this one have no open request */
        size_t open, open_bytes; /* requests without an answer, and their size */
        int error;
};

/* Fills the round with the next entries of that part that have not been tried. */
void round_collect(struct round *r, enum wanted_part part);
/* Whether the entry requires no change to the tree. */
bool round_is_done(struct copy *c, const struct wanted *w);
/* Records the result for an entry: 0 or a negative errno. */
void round_finish(struct copy *c, const struct wanted *w, int error);
/* Applies all files and symbolic links of the batch. 0, or a negative errno: the rest was not tried. */
int round_files(struct round *r, uint64_t told);
