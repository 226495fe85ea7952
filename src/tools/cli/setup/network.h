/* This server's addresses, for `haven setup`. haven adds an address at run time, but never edits the files that
 * configure the network. */
#pragma once

#include "config/config.h"

#include <jansson.h>

/* Returns the parsed output of `ip -json`, or NULL. */
json_t *network_query(const char *const *argv);
/* Returns [{local, prefixlen, device, dynamic}] of this machine's addresses whose network contains `host`. */
json_t *network_list_addresses(const char *host);

/* Returns false, and prints the reason, if another host has an address that would be new on this server. */
bool network_check_new_addresses(const struct config *c, int self);
/* Adds the node's own address if the machine lacks it. havend does so too after a boot, for as long as a file still
 * assigns the virtual IP instead. */
bool network_add_own_address(const struct config *c, int self);
/* Removes what network_add_own_address() has added in this process. */
void network_remove_own_address(void);
/* Takes the virtual IP out of the routes that name it as their source, because the kernel would delete them with it. */
bool network_detach_routes(const struct config *c);
/* Prints how the user must change the files that assign a virtual IP to this server. */
void network_print_change(const struct config *c, int self);
