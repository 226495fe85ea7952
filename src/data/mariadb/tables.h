/* tables.h - finds the tables that a failover or a crash can damage, because their storage engine has no
 * transactions. The table definitions are read from the data directory, so no server is needed. */
#pragma once

#include <stddef.h>

struct maria_tables {
        unsigned on_disk;   /* MyISAM, Aria, CSV and ARCHIVE: a crash can leave a statement partly applied */
        unsigned in_memory; /* MEMORY: empty after each start of the server */
};

/* Counts these tables outside the system databases, and lists as many as fit in `names`, which has at least
 * 64 bytes: "shop.stock (MyISAM), shop.cart (MEMORY) and 3 more". Returns 0, or the negative errno of a file
 * that could not be read; the result then covers the other files. */
int maria_tables_find(const char *data, struct maria_tables *ret_tables, char *names, size_t size);
