/* Validates the load balancing configuration. Called by judge(). */
#pragma once

#include "config/tree.h"

/* Servers per virtual service with backend = nft, including the fallback: one less than the number of slots in
 * director/nft/slots.h. */
#define NFT_SERVERS_MAX        1023
#define NFT_HASHED_SERVERS_MAX 508 /* With the schedulers sh and mh. */

void judge_directors(struct tree *t, const struct config *c);
