/* The request handlers (request/request.h) that list, fetch and restore the deleted files that the nodes keep
 * (trash.h). */
#pragma once

#include "mirror/fs/id_map.h"
#include "mirror/mirror.h"
#include "mirror/request/request.h"

/* The message types in the reply to `fetch-deleted`. Each entry is sent as one ITEM, any number of DATA and
 * one DONE, or as only a DONE if it cannot be opened. With the setting owners = name, PROTO_OWNER_NAME
 * messages for the entry's IDs precede each ITEM (trash.h). */
enum trash_message_tag {
        TRASH_MSG_ITEM = 2, /* an item as encoded by item_encode() */
        TRASH_MSG_DATA,     /* the offset as u64, then the content */
        TRASH_MSG_DONE      /* 0 or an errno, as u32 */
};

/* Handles the request `deleted`. The reply has one row for each deleted entry that this node keeps below the
 * path. The request has these optional arguments:
 * - "since_ms" selects only the entries that were deleted within this many ms.
 * - "restore" adds the deleted directories above the path, and gives each row the members "id", "mtime" and
 *   "inode".
 * - "parents" adds the directories that were not deleted themselves but held deleted entries. Their rows have
 *   the member "parent".
 * - "all" adds the quarantined entries, and a row of the type "dropped" for each file that was not kept.
 * The request `quarantined` lists only the quarantine. */
void trash_handle_list_request(struct mirror_request *r);
/* Handles `fetch-deleted`: sends files from this node's trash or quarantine to another node. Each object in the array
 * "entries" selects one entry by its "id". */
void trash_handle_fetch_request(struct mirror_request *r);
/* Handles `discard`: deletes the quarantined files below the path, or those in the array "entries". */
void trash_handle_discard_request(struct mirror_request *r);
/* Handles the request `restore` on the primary, which restores the deleted and quarantined entries
 * below the path. The argument "nodes" lists the nodes from which the entries can be fetched, each with "name"
 * and "address". `restore-quarantined`, or the argument "quarantined", leaves out the deleted files. "force"
 * replaces existing files. Clients send it as `replace`, which the releases that would not stop the services refuse. */
void trash_handle_restore_request(struct mirror_request *r);

/* --- Restored entries ---
 *
 * Creates restored entries in the primary's tree. An existing entry is never discarded (mirror rule M30).
 *
 * The functions return 0 or a negative errno; -EEXIST means that the name is in use. */

#define RESTORE_ERROR_SIZE 512

/* Identifies a regular file that was restored. The owner is included because inode numbers are reused. */
struct restored_file {
        dev_t device;
        ino_t inode;
        uid_t uid;
};

/* Reads one entry of a `fetch-deleted` reply, and creates it as `path`. Returns -ENOTCONN if the
 * connection is lost. Returns -ESRCH, with the reason in `why`, if the file's owner is uncertain. `ret_file`
 * is set only for a regular file. */
int restore_receive_entry(struct mirror *m, const struct mirror_tree *tree, struct channel *call,
                          struct id_map *owners, const char *path, struct restored_file *ret_file,
                          char why[static RESTORE_ERROR_SIZE]);
/* Creates `path` as a hard link to the file `existing`. Returns -ESTALE if that name no longer refers to
 * `file`. */
int restore_hard_link(struct mirror *m, const struct mirror_tree *tree, const char *existing,
                      const struct restored_file *file, const char *path);
