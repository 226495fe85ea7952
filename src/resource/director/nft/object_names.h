/* The names of services and servers in the nftables table. A server's chain, counter and set all have the
 * same name. Used both to generate the rules and to match counters and connections to servers. */
#pragma once

#include "resource/director/lb_table.h"

#define NFT_OBJECT_NAME_SIZE 128

/* Formats a service name, such as "tcp/10.0.0.111/80" or "tcp/fd00--111/80". Colons are replaced because
 * nftables names cannot contain them. */
const char *nft_service_name(const struct lb_service_key *key, char name[static NFT_OBJECT_NAME_SIZE]);
/* Formats a server name, such as "tcp/10.0.0.111/80/10.0.0.11/8080". */
const char *nft_server_name(const struct lb_service_key *key, const struct ip *ip, uint16_t port,
                            char name[static NFT_OBJECT_NAME_SIZE]);
