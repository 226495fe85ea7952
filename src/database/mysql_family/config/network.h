/* Determines the addresses that the MariaDB server must listen on, and whether the server depends on DNS. */
#pragma once

#include "database/mysql_family/config/option_files.h"

#define MARIA_BIND_ADDRESS_SIZE (DATA_TEXT_SIZE + (DATA_ADDRESSES_MAX + 1) * IP_TEXT_SIZE)

/* Writes to `lacking` a comma-separated list of the required addresses on which the running server does not
 * listen. The required addresses are the node's own address and the virtual IPs. Returns true if any is
 * missing. Never waits for a name server. */
bool maria_find_unbound_addresses(const struct data_settings *s, uint16_t port,
                                  char lacking[static MARIA_BIND_ADDRESS_SIZE]);
/* Computes the value of bind_address with which to start the server. Returns false if the option files need
 * no override. */
bool maria_build_bind_address(const struct data_settings *s, const struct maria_config *c,
                              char bind[static MARIA_BIND_ADDRESS_SIZE]);
/* Returns true if bind_address would have to be "*", because required addresses are missing from it and this
 * version of the server accepts only one address. */
bool maria_bind_needs_wildcard(const struct data_settings *s, const struct maria_config *c);

/* Returns the address of a node that the server would look up in DNS when that node connects, or NULL if
 * there is none. */
const char *maria_find_address_needing_dns(const struct data_settings *s, const struct maria_config *c);
/* Environment entry that shortens the MariaDB server's DNS timeout. It is set if the server has to look up a
 * node's address. With the default of ten seconds, replication would time out while the name server is
 * down. */
#define MARIA_RESOLVER_ENV "RES_OPTIONS=timeout:1 attempts:1"
