/* Lets scenarios control the simulated witness. These functions require a world with arbiter_witness. */
#pragma once

#include "world/world.h"

void world_witness_power_off(struct world *w);
void world_witness_power_on(struct world *w);
/* Sets an additional delay for the witness's disk writes. */
void world_witness_set_disk_delay(struct world *w, span more);
/* Sets an additional delay for the node's requests to the witness. */
void world_witness_delay_requests(struct world *w, uint8_t node, span more);
