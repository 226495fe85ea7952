/* Converts server weights to an array of slots, each of which holds a server's index. nftables selects a slot
 * either in round-robin order or by a hash.
 *
 * This module performs no I/O. The same input yields the same slots on every director. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define SLOTS_MAX 1024
/* Number of slots for hashing. It is a prime, so that any step size visits all slots. Twice as many slots
 * would double the time that nftables needs to load the table. */
#define HASH_SLOT_COUNT 509

/* In both functions below, `count` is the number of servers. It must be less than SLOTS_MAX for
 * nft_slots_fill_round_robin(), and less than HASH_SLOT_COUNT for nft_slots_fill_by_hash(). */

/* Fills the slots for round-robin selection. Uses as many slots as the weights require, and spreads each
 * server's slots evenly. A server with weight 0 gets none. Returns the number of slots, or 0 if all weights
 * are 0. */
size_t nft_slots_fill_round_robin(const uint32_t *weight, size_t count, uint16_t slot[static SLOTS_MAX]);
/* Fills the slots for selection by hash. When a server is added or removed, few slots of other servers are
 * reassigned (Maglev, NSDI 2016, 3.4). A server's `seed` must not depend on the other servers. Returns
 * HASH_SLOT_COUNT, or 0 if all weights are 0. */
size_t nft_slots_fill_by_hash(const uint32_t *weight, const uint32_t *seed, size_t count,
                              uint16_t slot[static SLOTS_MAX]);
