/* Keeps the measured restart times of the groups (cluster/timing/restart_cost.h) in the run directory.
 * Without them, a restart of haven-core would lower the tuned failure timeout until each group has been
 * started again.
 *
 * The file has one line per group: the group ID in hexadecimal, and the durations of the latest start and
 * stop in microseconds. */
#pragma once

#include "daemon/core/core.h"

/* Reads the groups' measured start and stop durations that an earlier haven-core has saved. The cluster state
 * machine must already be initialized. */
void core_restart_times_load(struct core *core);
/* Saves the groups' measured start and stop durations if they have changed. Called after every event. */
void core_restart_times_update(struct core *core);
