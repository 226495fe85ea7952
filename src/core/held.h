/* Measures how long each iteration of haven-core's event loop takes. Heartbeats and all other work are
 * delayed for that long. */
#pragma once

#include "base/instant.h"

#include <stddef.h>

struct core;

/* Starts the measurement. An iteration that takes a quarter of the lease duration or longer causes an event,
 * at most once a minute. */
void core_held_open(struct core *core);
/* Names the current activity for the event, in case this iteration takes too long. `what` is not copied. */
void core_held_by(struct core *core, const char *what);
/* Returns the duration of the longest iteration so far. */
span core_held_most(const struct core *core);
