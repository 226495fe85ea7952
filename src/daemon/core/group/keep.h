/* Connects the kept connections of the state machine (cluster/groups/keep.h) to the addresses. */
#pragma once

#include "base/problem/problem.h"
#include "daemon/core/core.h"

/* Reports the connections that this node keeps of the group, and tells its addresses which other nodes keep
 * some. Call this before the group starts, before its release is reported, and after each event. */
void core_keep_update(struct core *core, int group);
/* Tells the engine for how long the stop in `a` keeps connections. */
void core_keep_prepare_stop(struct core *core, const struct cluster_action *a);
/* Call this at startup, before the new lease filter is attached. */
void core_keep_expect_keepers(struct core *core);
/* Returns whether another node keeps connections of the group. Also returns true while a restart of haven-core,
 * here or on that node, hides their number. */
bool core_is_keeper(const struct core *core, int group, int node);
void core_keep_raise_problems(struct core *core, const struct problem_sink *to);
