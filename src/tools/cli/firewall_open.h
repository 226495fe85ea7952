/* Opens haven's ports in the firewall that is active on this machine, at once and for later boots. The functions do
 * nothing if no firewall drops packets. They print their errors, and may be repeated. */
#pragma once

#include "config/config.h"

#include <jansson.h>

/* Admits the nodes and the witness to the ports that the configuration uses. */
bool firewall_open_ports(const struct config *c);
/* Admits a set of addresses to the UDP port of a witness. */
bool firewall_open_witness_port(const char *cluster, const json_t *addresses, int port);
/* Removes the rules of firewall_open_ports(). */
bool firewall_close_ports(void);
