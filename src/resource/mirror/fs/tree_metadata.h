/* Restores the tree's mark (M1) and its work area, which deployments with rsync or tar may remove or
 * overwrite. Used by the main thread of haven-mirror. */
#pragma once

#include "resource/mirror/manifest/manifest.h"
#include "resource/mirror/fs/tree.h"

struct own_state {
        char mark[TREE_MARK];   /* the mark of the open tree */
        int64_t work_missed_ms; /* when the work area was first found incomplete; 0 while it is complete */
};

/* Returns true if the open tree is the directory that was mirrored before. `found` is the mark on the tree,
 * and `known` is the mark that the manifest has recorded. A missing mark is restored if the directory's file
 * system, inode and creation time are unchanged. Must be called outside of a transaction. */
bool own_state_recognize(struct own_state *s, const struct tree *t, struct manifest *m, const char *found,
                         const char *known);
/* Restores the mark if it was removed or changed. This is always safe, because an open directory cannot have
 * become a different one. */
void own_state_keep_mark(const struct own_state *s, const struct tree *t);
/* Recreates a missing work area on the primary, without interrupting replication. */
void own_state_keep_work(struct own_state *s, const struct tree *t);
