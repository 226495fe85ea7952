/* The text format in which a director passes tables to haven-nft. The director sends tables rather than
 * nftables commands, because generating the commands would block haven-core for too long: half a second for a
 * thousand services that select by hash. Both sides trust the data. */
#pragma once

#include "director/lb_table.h"

#include <stdio.h>

#define NFT_PROTOCOL_END_MARKER "end"

/* Serializes the load balancer table `t` for haven-nft. Only the fields that are needed to generate nftables
 * rules (ruleset.h) are written. */
void nft_protocol_write_table(const struct lb_table *t, FILE *to);
/* Reads one table, up to the line NFT_PROTOCOL_END_MARKER, and sorts it. Returns 0, -ENOMEM or -EBADMSG. On
 * failure, the table is empty. */
int nft_protocol_read_table(FILE *from, struct lb_table *ret_table);
