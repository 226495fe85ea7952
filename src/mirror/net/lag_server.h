/* Answers the health checks of the type `check mirror` (monitor/check/types/mirror_lag.h). */
#pragma once

#include "mirror/ipc.h"

/* Updates the replication state that the checks receive. The main loop calls this at least once a second.
 * `heard_ms` is when the last message from the primary arrived (CLOCK_BOOTTIME), or 0. `owned` says whether there is
 * a primary. The reported lag keeps growing between calls, so a replica whose disk hangs appears to fall behind. */
void lag_server_update(const struct mirror_status *s, int64_t heard_ms, bool owned);
/* Sets the hosts that get an answer besides this one: the nodes, and those of the setting `check-from`. */
void lag_server_set_clients(const struct mirror_settings *settings,
                            const struct mirror_desired_state *desired);
/* Answers one query and closes the connection. This is a mirror_connection_fn. */
void lag_server_handle_connection(void *user, int fd);
