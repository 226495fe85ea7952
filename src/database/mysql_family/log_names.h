/* Keeps a node from giving two binary logs the same name. A backup that holds one of them would be overwritten by the
 * other, or be recovered with it. */
#pragma once

#include "database/mysql_family/family.h"

/* Stores the end of the binary log in `log_end`, and records the number of the newest file. Called in each inspection,
 * before the server is queried. */
void maria_log_names_observe(struct data_context *d);
/* Call this before the server starts, and with `reset` before a statement that deletes all binary logs. The next file
 * then gets an unused number. Returns 0 or a negative errno. */
[[nodiscard]] int maria_log_names_reserve(struct data_context *d, bool reset);
