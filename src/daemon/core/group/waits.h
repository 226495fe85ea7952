/* Shows on every node what the start, stop or move of a group waits for. */
#pragma once

#include "daemon/core/core.h"

/* Publishes and logs this node's waits that have lasted since the previous call. Called once a second. */
void core_waits_update(struct core *core);
/* Publishes and logs a wait at once, unless it is known already. */
void core_announce_wait(struct core *core, int group, const struct wait *wait, enum reason_code code);
/* Returns the group's wait on any online node. Its reason is empty if there is none. */
struct view_wait core_find_wait(struct core *core, int group);

/* Returns what the stop of the group waits for on this node. Defined in run_commands.c. */
struct wait core_get_stop_wait(struct core *core, int group);
