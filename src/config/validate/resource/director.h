/* Validates the load balancing configuration. Called by config_validate(). */
#pragma once

#include "config/parser/syntax_tree.h"

/* Maximum number of real servers per virtual service with backend = nft, including the fallback server. This
 * is one less than the number of slots over which resource/director/nft/slots.h distributes the
 * connections. */
#define NFT_SERVERS_MAX        1023
#define NFT_HASHED_SERVERS_MAX 508 /* The lower maximum for the hashing schedulers sh and mh. */

void config_validate_directors(struct config_tree *t, const struct config *c);
