/* The text format in which a director passes tables to haven-nft. haven-nft generates the nftables commands
 * itself, because that takes half a second for a thousand services that select by hash, which is too long for
 * haven-core. Both sides trust the data. */
#pragma once

#include "director/table.h"

#include <stdio.h>

#define NFT_WIRE_END "end"

/* Writes the fields of the table that text.h needs. */
void nft_wire_put(const struct table *t, FILE *to);
/* Reads one table, up to the line NFT_WIRE_END, and sorts it. Returns 0, -ENOMEM or -EBADMSG. On failure, the
 * table is empty. */
int nft_wire_get(FILE *from, struct table *ret_table);
