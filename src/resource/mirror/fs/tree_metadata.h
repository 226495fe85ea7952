/* Restores the tree's mark (M1) and its work area, which deployments with rsync or tar may remove or
 * overwrite. Used by the main thread of haven-mirror. */
#pragma once

#include "resource/mirror/fs/tree.h"
#include "resource/mirror/manifest/manifest.h"

struct tree_metadata {
        char marker[TREE_MARKER_SIZE]; /* the mark of the open tree */
        /* when the work area was first found incomplete; 0 while it is complete */
        int64_t work_area_missing_ms;
};

/* Returns true if the open tree is the directory that was mirrored before. `found` is the mark on the tree,
 * and `known` is the mark that the manifest has recorded. A missing mark is restored if the directory's file
 * system, inode and creation time are unchanged. Must be called outside of a transaction. */
bool tree_metadata_verify_identity(struct tree_metadata *s, const struct mirror_tree *t, struct manifest *m,
                                   const char *found, const char *known);
/* Restores the mark if it was removed or changed. This is always safe, because an open directory cannot have
 * become a different one. */
void tree_metadata_repair_marker(const struct tree_metadata *s, const struct mirror_tree *t);
/* Recreates a missing work area on the primary, without interrupting replication. */
void tree_metadata_repair_work_area(struct tree_metadata *s, const struct mirror_tree *t);
