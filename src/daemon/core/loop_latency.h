/* Measures how long each iteration of haven-core's event loop takes. Heartbeats and all other work are
 * delayed for that long. */
#pragma once

#include "base/instant.h"

#include <stddef.h>

struct core;

/* Starts to measure the duration of event loop iterations. If an iteration takes a quarter of the lease
 * duration or longer, a warning is written to the event log, at most once a minute. */
void core_loop_latency_open(struct core *core);
/* Describes what the event loop is doing, so that the warning about delayed heartbeats can name the cause if
 * this iteration takes too long. `what` is not copied, and must stay valid until the iteration ends. */
void core_loop_latency_set_cause(struct core *core, const char *what);
/* Returns the duration of the longest event loop iteration so far. */
span core_loop_latency_max(const struct core *core);
