/* Reports the problem mirror-file-busy in `haven health` when a file's changes do not reach the replicas
 * within the `loss` setting. */
#pragma once

#include "resource/mirror/scan/scan.h"

/* Raises the problem mirror-file-busy if a file takes longer than `loss_ms` to replicate, and clears it
 * otherwise. The primary calls this regularly. `*until_ms` holds the time until which the problem stays
 * raised, or 0 if it is not raised. */
void busy_problem_update(struct scan *l, int64_t loss_ms, int64_t *until_ms);
void busy_problem_clear(int64_t *until_ms);
