/* Decides which paths a node excludes from replication (setting `exclude`).
 *
 * An excluded path has no entry in the manifest, so it is never replicated or discarded (mirror rule
 * M29). A replica applies both its own patterns and those of the primary, because the two differ while a new
 * configuration is being installed. */
#pragma once

#include "config/resource/mirror.h"
#include "mirror/fs/tree.h"
#include "mirror/manifest/manifest.h"

struct exclude_patterns {
        char local[MIRROR_EXCLUDE_BYTES_MAX];
        char primary[MIRROR_EXCLUDE_BYTES_MAX];
};

/* Returns true if the path or one of its ancestors is excluded. `e` may be NULL. */
bool exclude_matches(const struct exclude_patterns *e, const char *dir, const char *name, bool is_directory);
/* Returns true if the directory contains an excluded path at any depth, or cannot be read. */
bool exclude_matches_descendant(const struct exclude_patterns *e, const struct mirror_tree *t,
                                const char *dir);

/* Puts this node's and the primary's `exclude` patterns into effect and removes the excluded paths from the
 * manifest. If `primary` is NULL, the primary's last known patterns are used. Must be called outside of a
 * transaction. Returns 1 if the patterns have changed and the tree must be scanned, 0 if not, or a negative
 * errno. */
[[nodiscard]] int exclude_apply_patterns(struct exclude_patterns *e, struct manifest *m, const char *own,
                                         const char *primary);
