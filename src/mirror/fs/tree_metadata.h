/* Restores the extended attribute that identifies a mirrored directory (mirror rule M1), and its work area
 * .haven. Deployments with rsync or tar may remove or overwrite both. Used by the main thread of
 * haven-mirror. */
#pragma once

#include "mirror/fs/tree.h"
#include "mirror/manifest/manifest.h"

struct tree_metadata {
        /* the value of the extended attribute that identifies the open mirrored directory */
        char marker[TREE_MARKER_SIZE];
        /* when the work area was first found incomplete; 0 while it is complete */
        int64_t work_area_missing_ms;
};

/* Returns true if the open tree is the directory that was mirrored before. `found` is the directory's marker
 * (an identifying extended attribute), and `known` is the marker that the manifest has recorded. A missing
 * marker is restored if the directory's file system, inode and creation time are unchanged. Must be called
 * outside of a transaction. */
bool tree_metadata_verify_identity(struct tree_metadata *s, const struct mirror_tree *t, struct manifest *m,
                                   const char *found, const char *known);
/* Restores the extended attribute that identifies the mirrored directory, if it was removed or changed. This
 * is always safe: the directory was verified when it was opened, and the descriptor still refers to that
 * directory. */
void tree_metadata_repair_marker(const struct tree_metadata *s, const struct mirror_tree *t);
/* Recreates a missing work area on the primary, without interrupting replication. */
void tree_metadata_repair_work_area(struct tree_metadata *s, const struct mirror_tree *t);
