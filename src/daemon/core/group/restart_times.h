/* Keeps the measured restart times of the groups (cluster/timing/restart_cost.h) in the run directory.
 * Without them, a restart of haven-core would lower the tuned failure timeout until each group has been
 * started again.
 *
 * The file has one line per group: the group ID in hexadecimal, and the durations of the latest start and
 * stop in microseconds. */
#pragma once

#include "daemon/core/core.h"

/* Reads the times that an earlier haven-core has saved. The state machine must exist. */
void core_restart_times_load(struct core *core);
/* Saves the times if they have changed. Called in each turn. */
void core_restart_times_update(struct core *core);
