/* Runs the final stop action of a promotable agent after its resource object has been freed, by a reload or
 * by the shutdown of havend. A shutdown waits for these actions. */
#pragma once

#include "resource/engine/exec/action.h"
#include "resource/engine/resource_ops.h"

/* Starts the stop action of the resource `name`. The arguments need to be valid only during the call. */
void final_stop_begin(struct resource_context *context, const struct action_request *want, const char *name);
/* Returns true if the stop action of the promotable resource `name` is still running after its resource
 * object was freed. */
bool final_stop_is_running(const struct resource_context *context, const char *name);
/* Stops tracking the stop actions of promotable resources that have already been freed. The agent processes
 * keep running. */
void final_stop_free_all(struct resource_context *context);
