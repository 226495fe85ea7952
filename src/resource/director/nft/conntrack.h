/* Counts or deletes the kernel's conntrack entries for a director's real servers. Servers are identified by
 * the names from object_names.h. Runs in haven-nft. */
#pragma once

#include "resource/director/nft/object_names.h"

struct nft_connections {
        char name[NFT_NAME];
        /* `active` counts established connections. `inactive` counts the rest: opening, closing, and UDP
         * without a reply. */
        unsigned long active, inactive;
        bool forget;
};

/* Scans all conntrack entries. Deletes the connections of the servers in `list` that have `forget` set, and
 * counts those of the other servers. `list` must be sorted by name. Returns 0 or a negative errno. */
int nft_connections_walk(struct nft_connections *list, size_t count);
