/* Lets scenarios control the simulated witness. These functions require a world with arbiter_witness. */
#pragma once

#include "world/world.h"

void world_witness_power_off(struct world *w);
void world_witness_power_on(struct world *w);
/* additional delay of the witness's disk writes */
void world_witness_set_disk_delay(struct world *w, span more);
/* additional delay of the node's requests */
void world_witness_delay_requests(struct world *w, uint8_t node, span more);
