/* Lets scenarios and schedules change the arbiter. The world must have arbiter_changing or
 * arbiter_changing_weak. */
#pragma once

#include "world/world.h"

/* Asks the nodes to record the arbiter, and returns false until all have confirmed that. Then writes arbiter 0
 * (the initial one) or 1 to the node's file, and restarts its haven-core if that is a change. */
bool world_configure_arbiter(struct world *w, uint8_t node, uint8_t which);
/* Begins, continues or reverses a change on most of the nodes. */
void world_change_arbiter_randomly(struct world *w);
