/* Tells operators and the cluster state machine which groups cannot be frozen, and why. Freezing suspends a
 * group during a short loss of the lease, so that the group need not be restarted. */
#pragma once

#include "daemon/core/core.h"

/* Tells the cluster state machine which groups have a resource that cannot be frozen (suspended) on this
 * node. Called after every event, but checks at most once a second. */
void core_freezing_update(struct core *core);
void core_freezing_view(const struct core *core, int group, struct view_freeze_forecast *ret_view);
/* Appends to the output of `haven explain` whether the group can be frozen (suspended instead of restarted)
 * during a short loss of the lease. */
void core_freezing_explain(const struct core *core, int group, char *text, size_t size);
/* Adds warnings to the problem list (problems/problems.h) if a group relies on freezing but cannot be frozen
 * here, or if this machine has been paused repeatedly. */
void core_freezing_raise_problems(const struct core *core, const struct problem_sink *to);
