/* Lets scenarios control the network path to etcd. These functions require a world with arbiter_etcd. */
#pragma once

#include "world/world.h"

/* Sets an additional delay for each request from the node to etcd (`there`) and for each reply (`back`). A
 * lease renewal takes two requests. */
void world_etcd_set_delay(struct world *w, uint8_t node, span there, span back);
/* Returns the revision of the etcd key that stores the arbiter's state. */
int64_t world_etcd_revision(const struct world *w);
