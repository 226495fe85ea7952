/* Records the user and group names of the deleted files in the trash, for the setting owners = name.
 *
 * A kept file has this node's IDs, and an ID can belong to another user by the time of a restore. The
 * extended attribute TRASH_OWNERS_XATTR therefore holds the names that the primary used when the file was
 * deleted. The record has a line "u ID NAME" or "g ID NAME" for each ID. NAME is empty if the ID had no name,
 * and ":" if the ID stood for several of the primary's IDs. */
#pragma once

#include "resource/mirror/fs/id_map.h"

#define TRASH_OWNERS_XATTR "trusted.haven.owners"

/* Stores the user and group names of a file in the trash in its attribute TRASH_OWNERS_XATTR. `fd` and `is`
 * come from trash_open_entry(). `replica` is the ID mapping of the connection to the primary. */
void trash_record_owners(struct id_map *replica, int fd, const struct item *is);
/* Sends a PROTO_OWNER_NAME message for each user and group ID of a file in the trash. An ID that is not
 * listed in TRASH_OWNERS_XATTR is sent with its current name. Returns 0, -ENOTUNIQ if the owner is ambiguous,
 * or -EAGAIN if the name service does not answer. */
int trash_send_owners(struct channel *w, int fd, const struct item *is);
