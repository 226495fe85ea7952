/* Finds the MariaDB tables that a failover or a crash can damage, because their storage engine has no
 * transactions. The table definitions are read from the data directory, so the server need not be running. */
#pragma once

#include "database/mysql_family/directory.h"

#include <stddef.h>

/* Counts the non-transactional tables outside the system databases. Lists as many as fit in `names`, which
 * must have at least 64 bytes: "shop.stock (MyISAM), shop.cart (MEMORY) and 3 more". Returns 0, or the
 * negative errno of a file that could not be read; the result then covers the other files. */
[[nodiscard]] int maria_find_nontransactional_tables(const char *data, struct maria_table_counts *ret_tables,
                                                     char *names, size_t size);
