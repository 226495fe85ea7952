/* Keeps groups away from this node while a problem in the list of problems (problems/problems.h) predicts
 * that they would fail to start here. Such a problem is said to disqualify the node. */
#pragma once

#include "daemon/core/core.h"

/* What core_health_update() remembers between its calls. A zeroed struct is the initial state. */
struct eligibility_state {
        struct group_id_set disqualified; /* groups for which this node was reported as degraded */
        /* groups that were recorded as having failed on this node at the previous call */
        struct group_id_set failed;
};

/* Reports changes in this node's eligibility to the state machine. Called in each turn, after the list of
 * problems has been updated. */
void core_health_update(struct core *core);
/* Returns the state of core_health_update(), which is stored in problems/problems.c. Returns NULL before
 * core_problems_open() and after core_problems_close(). */
struct eligibility_state *core_eligibility_state(const struct core *core);
