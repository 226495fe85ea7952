/* Records the user and group names of the deleted files in the trash, for the setting owners = name.
 *
 * A kept file has this node's IDs, and an ID can belong to another user by the time of a restore. The
 * extended attribute KEPT_OWNERS_RECORD therefore holds the names that the primary used when the file was
 * deleted. The record has a line "u ID NAME" or "g ID NAME" for each ID. NAME is empty if the ID had no name,
 * and ":" if the ID stood for several of the primary's IDs. */
#pragma once

#include "resource/mirror/fs/id_map.h"

#define KEPT_OWNERS_RECORD "trusted.haven.owners"

/* Writes the record for the entry that trash_open_entry() has returned as `fd` and `is`. `replica` is the ID
 * mapping of the connection to the primary. */
void kept_owners_record(struct owners *replica, int fd, const struct item *is);
/* Sends a SAY_OWNER message for each ID of the entry. An ID that is not in the record is sent with its
 * current name. Returns 0, -ENOTUNIQ if the owner is ambiguous, or -EAGAIN if the name service does not
 * answer. */
int kept_owners_send(struct wire *w, int fd, const struct item *is);
