/* Starts the groups that a configuration change has added, and reports whether they have started. Used by
 * `haven apply` (apply.c). */
#pragma once

#include "tools/admin/session.h"

/* Asks havend to start each group that exists in the new configuration `fresh` but not in the session's
 * configuration, if the group's initial state is "started". Appends {"group": NAME} to the array `added` for
 * each such group. */
void admin_start_added_groups(const struct admin_session *s, const struct config *fresh, json_t *added);
/* Waits until the groups in `added` have started or make no progress, but at most for `limit`. Sets the
 * members "state" and "text" of each element. Returns false, with the reason in `why`, if a stopped group's
 * start was refused, or if a group is failed or blocked or has an unknown state. */
bool admin_wait_for_added_groups(const char *run_dir, json_t *added, span limit,
                                 char why[static ADMIN_ERROR_SIZE]);
