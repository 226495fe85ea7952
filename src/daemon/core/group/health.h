/* Keeps groups away from this node while a problem in the list of problems (problems/problems.h) predicts
 * that they would fail to start here. Such a problem is said to disqualify the node. */
#pragma once

#include "daemon/core/core.h"

/* What core_health_update() remembers between its calls. A zeroed struct is the initial state. */
struct eligibility_state {
        struct group_id_set disqualified; /* groups that a known problem keeps off this node */
        /* The groups that were marked as failed on this node at the previous call of core_health_update(). */
        struct group_id_set failed;
};

/* Tells the cluster state machine when a problem begins or ceases to make this node ineligible for a group.
 * Called after every event, once the list of problems has been updated. */
void core_health_update(struct core *core);
/* Returns the data that core_health_update() keeps between its calls. The data is stored in
 * problems/problems.c. Returns NULL before core_problems_open() and after core_problems_close(). */
struct eligibility_state *core_eligibility_state(const struct core *core);
/* Ranks this node last for each group whose service does not work here: a check with `everywhere = yes` is not
 * up, or the local instance of a group in its `with` setting. */
void core_health_update_local_services(struct core *core);
bool core_health_runs_check_everywhere(const struct core *core, int group, const struct config_check *check);
void core_health_on_everywhere_check(struct core *core, int group, enum check_state state, const char *text);
/* Starts a check of the section `section name`. Logs an error and returns false if that fails. */
bool core_start_check(struct core *core, const char *section, const char *name,
                      const struct config_check *check);
