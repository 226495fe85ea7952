/* judge_director.h - whether what is said of load balancing can work. For judge.c. */
#pragma once

#include "config/tree.h"

/* Servers per virtual service with backend = nft, including the fallback: one less than the number of slots in
 * director/nft/slots.h. */
#define NFT_SERVERS_MAX        1023
#define NFT_HASHED_SERVERS_MAX 508 /* with the schedulers sh and mh */

void judge_directors(struct tree *t, const struct config *c);
