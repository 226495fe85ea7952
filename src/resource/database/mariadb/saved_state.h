/* Records the GTID position and role of the local MariaDB server in the state file (`note` in
 * persistent_state.h). The position distinguishes a restored backup from the current data even if both have
 * the same marker (K7). */
#pragma once

#include "resource/database/mariadb/mariadb.h"

#define MARIA_BOOT_ID_SIZE 9

/* Returns the first part of the kernel's boot ID in `boot`. */
void maria_read_boot_id(char boot[static MARIA_BOOT_ID_SIZE]);
/* Returns true if the server is not the primary and `position` is behind the recorded position. */
bool maria_is_behind_saved_position(struct data_context *d, const struct gtid_set *position);
/* Updates the record periodically and when the role changes. Called in every look. */
void maria_update_saved_state(struct data_context *d);
/* Records the primary role. Must be called before the server accepts writes. Returns 0 or a negative
 * errno. */
int maria_save_primary_role(struct data_context *d);
/* Records the replica role. Must be called before the replica acknowledges anything. Returns 0 or a negative
 * errno. */
int maria_save_replica_role(struct data_context *d);
/* Returns true if the last recorded role is that of the primary. */
bool maria_was_primary(const struct data_context *d);
/* Clears the recorded position, because the data is being replaced. Returns 0 or a negative errno. */
int maria_clear_saved_position(struct data_context *d);
/* Invalidates the data if the machine crashed while the server was a replica, unless the replica had
 * sync_relay_log = 1. Any other replica does not sync its relay log at once, so it may have lost acknowledged
 * transactions and must catch up again. Called at startup. */
void maria_invalidate_if_crashed(struct data_context *d);
