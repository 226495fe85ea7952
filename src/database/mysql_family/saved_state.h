/* Records the GTID position and role of the local MariaDB server in the state file (`note` in
 * persistent_state.h). The position distinguishes a restored backup from the current data even if both have
 * the same haven marker file (replication rule K7). */
#pragma once

#include "database/mysql_family/family.h"

#define MARIA_BOOT_ID_SIZE 9

/* Returns the first part of the kernel's boot ID in `boot`. */
void maria_read_boot_id(char boot[static MARIA_BOOT_ID_SIZE]);
/* Returns true if the server is not the primary and `position` is behind the GTID position recorded in the
 * state file, which suggests that the data is an old backup. */
bool maria_is_behind_saved_position(struct data_context *d, const struct gtid_set *position);
/* Saves the server's GTID position and role in the state file, periodically and when the role changes. Called
 * by maria_inspect(). */
void maria_update_saved_state(struct data_context *d);
/* Records that the data belongs to the group and that the server is the primary, and enters the epoch. Must be
 * called before the server accepts writes. Returns false and sets the status text on failure. */
bool maria_record_promotion(struct data_context *d);
/* Records in the state file that the server is a replica. Must be called before the replica acknowledges
 * anything. Returns 0 or a negative errno. */
[[nodiscard]] int maria_save_replica_role(struct data_context *d);
/* Returns true if the last recorded role is that of the primary. */
bool maria_was_primary(const struct data_context *d);
/* Clears the GTID position in the state file, because the data is being replaced. Returns 0 or a negative
 * errno. */
[[nodiscard]] int maria_clear_saved_position(struct data_context *d);
/* Marks the data as invalid if the machine crashed while the server was a replica. The replica may have
 * acknowledged transactions that were not on disk yet, so it must catch up before it can be promoted. A
 * replica with sync_relay_log = 1 is exempt, because it flushes its relay log before each acknowledgment.
 * Called at startup. */
void maria_invalidate_if_crashed(struct data_context *d);
