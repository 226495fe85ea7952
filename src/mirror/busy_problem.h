/* busy_problem.h - names a file in `haven health` whose changes do not reach the replicas within `loss`. */
#pragma once

#include "mirror/look.h"

/* To be called regularly on the primary. `*until_ms` is the time until which the problem is reported; 0: it is not. */
void busy_problem_update(struct look *l, int64_t loss_ms, int64_t *until_ms);
void busy_problem_clear(int64_t *until_ms);
