/* Keeps data from losing its protection on the way into or out of a volume. The functions that require something exit
 * unless that is so, or the volume's settings accept the loss. */
#pragma once

#include "storage/volume/local_path.h"
#include "storage/volume/volume.h"

/* Prints the encryption of this node's backing store, for the other node. */
void protection_print_encryption(const struct volume *v);
/* Requires that a new backing store will be encrypted if the other node's data is. */
void protection_require_for_store(const struct volume *v);
/* Requires that the path has no quotas, and that both backing stores are encrypted if the path is. */
void protection_require_for_adding(const struct volume *v, const char *path);
/* Requires that the path's own disk is encrypted if this node's backing store is. */
void protection_require_for_removing(const struct volume *v, const struct local_path *p);

/* The restricting mount options of a path, such as noexec, are a record named `name` in the catalog's `directory`. */

/* Records the options of the path's own disk. Returns false, and sets errno, on failure. The caller syncs `directory`. */
bool protection_record_options(const struct local_path *p, int directory, const char *name);
/* Gives the mount the recorded options. A path that an earlier release has added gets those of this node's disk. */
void protection_apply_options(const struct local_path *p, int directory, const char *name, int mount);
