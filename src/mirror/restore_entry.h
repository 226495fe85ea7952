/* restore_entry.h - creates restored entries in the primary's directory. Nothing that exists is ever replaced.
 *
 * The functions return 0 or a negative errno; -EEXIST means that the name is in use. */
#pragma once

#include "mirror/mirror.h"
#include "mirror/owners.h"

/* Reads one entry of a `fetch-deleted` reply (deleted.h), and creates it as `path`. -ENOTCONN: the connection is
 * lost. */
int restore_receive(struct mirror *m, const struct tree *tree, struct wire *call, struct owners *owners,
                    const char *path);
/* Creates `path` as another name of the file `existing`. */
int restore_link(struct mirror *m, const struct tree *tree, const char *existing, const char *path);
/* Whether the name is in use. */
bool restore_exists(const struct tree *tree, const char *path);
