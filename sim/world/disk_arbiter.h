/* Lets scenarios control the simulated arbiter disk. These functions require a world with arbiter_disk. */
#pragma once

#include "quorum/disk/voter.h"
#include "world/world.h"

/* Sets an additional delay for each phase of the node's disk operations: the write, the read and the
 * completion. */
void world_disk_set_delay(struct world *w, uint8_t node, span more);
/* Sets whether the node's writes are held back, so that they do not reach the disk. */
void world_disk_hold_writes(struct world *w, uint8_t node, bool hold);
/* Completes the node's pending write, the read that follows it, and the delivery of the result, all at this
 * instant. A write must be pending. */
void world_disk_complete_write(struct world *w, uint8_t node);
/* Returns the record of the node's pending write, or NULL if there is none. */
const struct disk_record *world_disk_pending_write(const struct world *w, uint8_t node);
