/* Makes the tree read-only on a replica, because local changes would only be quarantined.
 *
 * A read-only bind mount is placed over the tree. When the node becomes the primary, that mount is removed
 * and not just made writable, because programs cannot rename files across a mount boundary.
 *
 * A tree that is itself a mount point also gets a bind mount, instead of being remounted read-only. The
 * reason is that services in their own mount namespace (systemd's PrivateTmp=) see mounts appear and
 * disappear, but do not see a mount become writable again. haven-mirror itself writes through a private mount
 * (private_mount.h). */
#pragma once

#include "resource/mirror/fs/tree.h"

#define WRITER_TEXT_SIZE 256

/* Makes the mirrored directory read-only for other programs, or writable again. The call is idempotent.
 * Returns 0, or a negative errno if the state could not be changed. */
int write_protect_set(const struct mirror_tree *t, bool on);
/* Finds a process that has a file in the tree open for writing, which a read-only mount does not prevent.
 * Returns true with a message in `text`, or false if there is no such process. */
bool write_protect_find_writer(const struct mirror_tree *t, char text[static WRITER_TEXT_SIZE]);
