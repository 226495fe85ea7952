/* own_state.h - restores the mark (M1) and the work area, which deployments with rsync or tar remove or overwrite. */
#pragma once

#include "mirror/manifest.h"
#include "mirror/tree.h"

struct own_state {
        char mark[TREE_MARK];   /* of the open tree */
        int64_t work_missed_ms; /* when the work area was first found incomplete; 0: it is complete */
};

/* Whether the tree, which has the mark `found`, is the one that was given the mark `known`. A missing mark is restored if the directory
 * is provably the same. Outside of a transaction. */
bool own_state_recognize(struct own_state *s, const struct tree *t, struct manifest *m, const char *found,
                         const char *known);
/* An open directory cannot have become another one, so its mark is restored whatever has happened to it. */
void own_state_keep_mark(const struct own_state *s, const struct tree *t);
/* For the primary, which continues to replicate meanwhile. */
void own_state_keep_work(struct own_state *s, const struct tree *t);
