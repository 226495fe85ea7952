/* Counts or deletes the kernel's conntrack entries for a director's real servers. Servers are identified by
 * the names from ruleset.h. Runs in haven-nft. */
#pragma once

#include "director/nft/ruleset.h"

struct nft_server_connections {
        char name[NFT_OBJECT_NAME_SIZE];
        /* `active` counts established connections. `inactive` counts the rest: opening, closing, and UDP
         * without a reply. */
        unsigned long active, inactive;
        unsigned long unanswered; /* TCP connections that have just been opened, and have had no reply */
        bool flush;
};

/* Scans all conntrack entries. Deletes the connections of the servers in `list` that have `flush` set, and
 * counts those of the other servers. `list` must be sorted by name. Returns 0 or a negative errno. */
[[nodiscard]] int nft_conntrack_scan(struct nft_server_connections *list, size_t count);
