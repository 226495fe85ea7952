/* Finds the tables of a MySQL data directory that do not use InnoDB, without a running server. */
#pragma once

#include "database/mysql_family/directory.h"

/* Like maria_find_nontransactional_tables(). All tables count as `on_disk`. */
int mysqld_find_nontransactional_tables(const char *data, struct maria_table_counts *ret_tables, char *names,
                                        size_t size);
