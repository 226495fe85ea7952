/* Makes the tree read-only on a replica, because local changes would only be quarantined.
 *
 * A read-only bind mount is placed over the tree. When the node becomes the primary, that mount is removed
 * and not just made writable, because programs cannot rename files across a mount boundary.
 *
 * A tree that is itself a mount point also gets a bind mount, instead of being remounted read-only. The
 * reason is that services in their own mount namespace (systemd's PrivateTmp=) see mounts appear and
 * disappear, but do not see a mount become writable again. haven-mirror itself writes through a private mount
 * (private_mount.h).
 *
 * Excluded paths stay writable. A directory whose contents are excluded gets a writable bind mount. No mount can
 * separate the names in one directory, so a tree with any other pattern is not protected. */
#pragma once

#include "mirror/scan/exclude.h"

#define WRITER_TEXT_SIZE 256

/* Makes the mirrored directory read-only for other programs, or writable again. The call is idempotent.
 * Returns 0, or a negative errno if the state could not be changed. */
[[nodiscard]] int write_protect_set(const struct mirror_tree *t, bool on);
/* Returns true if all paths that `patterns` exclude can be writable in a read-only tree. */
bool write_protect_is_possible(const struct mirror_tree *t, const char *patterns);
/* Makes the excluded directories of a protected tree writable. Repeat the call, because they can appear later. */
void write_protect_exempt_excluded(const struct mirror_tree *t, const char *patterns);
/* Removes the writable mounts at and below `path`, which is about to be removed or replaced. They stay away
 * until the result is passed to write_protect_end_removal(). `e` may be NULL. */
bool write_protect_begin_removal(const struct mirror_tree *t, const struct exclude_patterns *e,
                                 const char *path);
void write_protect_end_removal(bool begun);
/* Returns whether anything but the excluded directories is mounted in the tree, or might be. */
bool write_protect_has_other_mounts(const struct mirror_tree *t);
/* Finds a process that has a replicated file open for writing, which a read-only mount does not prevent.
 * Returns true with a message in `text`, or false if there is no such process. */
bool write_protect_find_writer(const struct mirror_tree *t, const char *patterns,
                               char text[static WRITER_TEXT_SIZE]);
