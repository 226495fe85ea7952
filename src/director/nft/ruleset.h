/* Generates nft(8) commands from a director's table, for kernels without IPVS. Only NAT is supported. This
 * module only writes text, and does not access the kernel.
 *
 * The director has its own nftables table. Each service is a chain that computes a slot number and looks up
 * the server for that slot in a map (slots.h). Each server is a chain that counts connections and rewrites
 * the destination. Rule changes do not affect established connections, because the kernel tracks connections
 * separately from rules. */
#pragma once

#include "director/lb_table.h"

#include <stdio.h>

struct nft_ruleset_options {
        const char *table; /* name of the nftables table */
        bool masquerade;   /* servers see the director as the client */
};

#define NFT_ERROR_SIZE 256

/* Returns whether the nftables backend supports the service. If not, `why` receives the reason. */
bool nft_supports_service(const struct virtual_service *s, char why[static NFT_ERROR_SIZE]);

/* Writes a transaction that replaces the whole table. This takes 20 ms for a hundred services that select by
 * hash, so haven-core must not call the nft_emit_*() functions itself, and leaves that to the helper
 * haven-nft. */
void nft_emit_replace_table(const struct nft_ruleset_options *style, const struct lb_table *wanted, FILE *to);
/* Writes a transaction that deletes the table if it exists. */
void nft_emit_delete_table(const struct nft_ruleset_options *style, FILE *to);
/* Writes a transaction that turns `actual` into `wanted`; both must be sorted. Returns whether anything
 * differs. Lines of the form "forget NAME" are not nftables commands: they tell haven-nft to delete the
 * connections of that server. "keep NAME" protects those of another server. */
bool nft_emit_changes(const struct nft_ruleset_options *style, const struct lb_table *wanted,
                      const struct lb_table *actual, FILE *to);

/* The names of services and servers in the nftables table. A server's chain, counter and set all have the
 * same name. Used both to generate the rules and to match counters and connections to servers. */

#define NFT_OBJECT_NAME_SIZE 128

/* Formats a server name, such as "tcp/10.0.0.111/80/10.0.0.11/8080". */
const char *nft_server_name(const struct lb_service_key *key, const struct ip *ip, uint16_t port,
                            char name[static NFT_OBJECT_NAME_SIZE]);
