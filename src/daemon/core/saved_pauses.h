/* Keeps this node's latest pauses across a restart of haven-core, which a pause can cause.
 *
 * The file PATH_PAUSES has a line for each pause, oldest first: its end on CLOCK_BOOTTIME and its length, both in
 * microseconds. The supervisor appends a pause after which it has killed haven-core. */
#pragma once

#include "daemon/core/core.h"

/* The cluster state machine must already be initialized. */
void core_saved_pauses_load(struct core *core);
/* Called after every event. */
void core_saved_pauses_update(struct core *core);
