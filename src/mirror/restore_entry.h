/* restore_entry.h - creates restored entries in the primary's directory. Nothing that exists is ever replaced.
 *
 * The functions return 0 or a negative errno; -EEXIST means that the name is in use. */
#pragma once

#include "mirror/mirror.h"
#include "mirror/owners.h"

#define RESTORE_WHY 512

/* Identifies a regular file that was restored. The owner is included because inode numbers are reused. */
struct restored_file {
        dev_t device;
        ino_t inode;
        uid_t uid;
};

/* Reads one entry of a `fetch-deleted` reply (deleted.h), and creates it as `path`. -ENOTCONN: the connection is
 * lost. `ret_file` is set only for a regular file. `why` is set only with -ESRCH, which means that the owner is in doubt. */
int restore_receive(struct mirror *m, const struct tree *tree, struct wire *call, struct owners *owners,
                    const char *path, struct restored_file *ret_file, char why[static RESTORE_WHY]);
/* Creates `path` as another name of the file `existing`. -ESTALE: that name no longer refers to `file`. */
int restore_link(struct mirror *m, const struct tree *tree, const char *existing,
                 const struct restored_file *file, const char *path);
/* Creates a directory whose owner and mode are unknown, so that only root can enter it. */
int restore_private_directory(struct mirror *m, const struct tree *tree, const char *path);
/* Whether the name is in use. */
bool restore_exists(const struct tree *tree, const char *path);
