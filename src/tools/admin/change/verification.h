/* The last step of `haven apply`: waits until the groups that served before the change serve again. */
#pragma once

#include "tools/admin/admin.h"
#include "tools/admin/session.h"
#include "tools/cli/service_watch.h"

/* Returns the cluster status, which the caller frees, or NULL. */
struct view *admin_fetch_status(const char *run_dir, char why[static ADMIN_ERROR_SIZE]);
/* Selects the groups that serve now, and that are not in maintenance. */
void admin_watch_serving_groups(const struct view *status, struct service_watch *ret_watch);
/* Returns the time in which the slowest group can stop, start and pass its checks. */
span admin_verification_time_limit(const struct config *c);
/* Waits until the groups have come up under the configuration `c`. Fails at the first sign that one will not.
 * With watch->is_returning, keeps waiting instead, and clears the failures of groups that are not retried. */
bool admin_verify_groups(const char *run_dir, const struct config *c, const struct service_watch *watch,
                         char why[static ADMIN_ERROR_SIZE]);
/* Appends to `why` the first failure of a watched group that any node has recorded since the UTC time `since_us`. */
void admin_append_failure_cause(const char *run_dir, int64_t since_us, const struct service_watch *watch,
                                char why[static ADMIN_ERROR_SIZE]);
/* Stops the groups that `fresh` has and `old` lacks, because a reload cannot remove a running group. */
void admin_stop_added_groups(const char *run_dir, const struct config *old, const struct config *fresh);
/* Waits until the arbiter of `c` has replaced the former one and can vote. Does not wait for a node that has been
 * added and is still offline, which delays the change. */
bool admin_verify_arbiter(const char *run_dir, const struct config *c, char why[static ADMIN_ERROR_SIZE]);

/* Asks havend to start each group that exists in the new configuration `fresh` but not in the session's
 * configuration, if the group's initial state is "started". Appends {"group": NAME} to the array `added` for
 * each such group. */
void admin_start_added_groups(const struct admin_session *s, const struct config *fresh, json_t *added);
/* Waits until the groups in `added` have started or make no progress, but at most for `limit`. Only the
 * creation of a volume makes the wait longer than 30 s. Sets the
 * members "state" and "text" of each element. Returns false, with the reason in `why`, if a stopped group's
 * start was refused, or if a group is failed or blocked or has an unknown state. */
bool admin_wait_for_added_groups(const char *run_dir, json_t *added, span limit,
                                 char why[static ADMIN_ERROR_SIZE]);
