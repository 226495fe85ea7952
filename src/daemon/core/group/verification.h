/* Determines whether this node has shown that it can serve each group (enum verification). Planned operations
 * wait for that result, before and after they move or change a group. */
#pragma once

#include "base/problem/list.h"
#include "daemon/core/core.h"

/* Called for ACTION_START. `trial` is cluster_action.trial. */
void core_verification_on_start(struct core *core, int group, bool trial);
/* Called when a resource or a check of the group has failed. Dispatches no event. */
void core_verification_on_failure(struct core *core, int group);
/* Called while `core->config` is still the old configuration. */
void core_verification_before_reload(struct core *core);
/* Returns whether a maintenance page counts as a service that has come up. It does not if the page has appeared
 * with a switchover or a change of the configuration, because that operation has probably caused it. */
bool core_verification_accepts_page(const struct core *core, int group, size_t check);
/* Called when this node's problems, `own`, have been collected. Dispatches no event. */
void core_verification_on_problems(struct core *core, const struct problem_list *own);
/* Tells the cluster state machine about changed results. Called after every event. */
void core_verification_update(struct core *core);
