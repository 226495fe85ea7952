/* Tells operators and the cluster state machine which groups cannot be frozen, and why. */
#pragma once

#include "daemon/core/core.h"

/* Passes the results of the resources' freezer checks to the state machine. Called in each turn. */
void core_freezing_update(struct core *core);
void core_freezing_view(const struct core *core, int group, struct view_freezing *ret_view);
/* Appends a line about freezing to the output of `haven explain`. */
void core_freezing_explain(const struct core *core, int group, char *text, size_t size);
/* Raises the warnings about freezing and about repeated pauses, like the functions of problems/problems.h. */
void core_freezing_problems(const struct core *core, const struct problem_sink *to);
