/* One iteration of haven-data's main loop: inspect the server, validate the epoch and the data, take one step
 * toward the desired state, and report to haven-core. */
#pragma once

#include "database/engine.h"

/* Runs one iteration. Returns the delay in ms until the next iteration, unless an event arrives earlier. */
uint32_t data_run_iteration(struct data_context *d);
