/* Lets scenarios control the simulated witness. These functions require a world with arbiter_witness. */
#pragma once

#include "world/world.h"

void witness_off(struct world *w);
void witness_on(struct world *w);
void witness_slow(struct world *w, span more); /* additional delay of the witness's disk writes */
void witness_late(struct world *w, uint8_t node, span more); /* additional delay of the node's requests */
