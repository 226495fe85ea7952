/* Creates restored entries in the primary's tree. An existing entry is never discarded (mirror rule M30).
 *
 * The functions return 0 or a negative errno; -EEXIST means that the name is in use. */
#pragma once

#include "resource/mirror/fs/id_map.h"
#include "resource/mirror/mirror.h"

#define RESTORE_ERROR_SIZE 512

/* Identifies a regular file that was restored. The owner is included because inode numbers are reused. */
struct restored_file {
        dev_t device;
        ino_t inode;
        uid_t uid;
};

/* Reads one entry of a `fetch-deleted` reply (requests.h), and creates it as `path`. Returns -ENOTCONN if the
 * connection is lost. Returns -ESRCH, with the reason in `why`, if the file's owner is uncertain. `ret_file`
 * is set only for a regular file. */
int restore_receive_entry(struct mirror *m, const struct mirror_tree *tree, struct channel *call,
                          struct id_map *owners, const char *path, struct restored_file *ret_file,
                          char why[static RESTORE_ERROR_SIZE]);
/* Creates `path` as a hard link to the file `existing`. Returns -ESTALE if that name no longer refers to
 * `file`. */
int restore_hard_link(struct mirror *m, const struct mirror_tree *tree, const char *existing,
                      const struct restored_file *file, const char *path);
/* Returns true if `path` is a file or link that a restored file of `size` bytes may replace. An empty file
 * replaces no content, because it is usually what a power failure has left of that content. */
bool restore_can_replace(const struct mirror_tree *tree, const char *path, uint64_t size);
/* Moves the restored file `temporary` to `path` in the same directory, and quarantines the file that was there.
 * After a failure, `path` is unchanged and `temporary` is removed. */
int restore_replace(struct mirror *m, const struct mirror_tree *tree, const char *temporary,
                    const char *path);
/* Creates a directory whose owner and mode are unknown. Only root can enter it. */
int restore_create_root_only_dir(struct mirror *m, const struct mirror_tree *tree, const char *path);
/* Returns true if any type of file exists at `path` in the mirrored directory. */
bool restore_path_exists(const struct mirror_tree *tree, const char *path);
