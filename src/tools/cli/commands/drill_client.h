/* A test client that measures how long a service is unreachable, for `haven drill`. A separate thread opens a
 * TCP connection every few milliseconds, and records the gaps between the responses. */
#pragma once

#include "base/instant.h"

#include <stdbool.h>

struct drill_client;

/* Returns true if `address` is assigned to an interface of this machine. The test client must connect only to
 * addresses that have passed this check. The reason is that havend may run in a different network namespace
 * from the caller. In the caller's network, a virtual IP that havend reports could belong to an unrelated
 * host. */
bool cli_is_local_address(const char *address);

/* Starts a client that connects to `address` and `port`. `address` must be numeric, and must have passed
 * cli_is_local_address(). Port 0 means that the port of the service is unknown. The client then tests only
 * whether some node has the address, so a refused connection also counts as a response. Returns NULL if the
 * address is invalid or the thread cannot be created. */
struct drill_client *drill_client_new(const char *address, int port);
void drill_client_free(struct drill_client *c);

/* Returns true if the service under test has answered at least one connection attempt since
 * drill_client_new(). */
bool drill_client_has_response(struct drill_client *c);
/* Starts a new measurement by resetting the value that drill_client_longest_outage() returns. */
void drill_client_reset_outage(struct drill_client *c);
/* Returns true if the service has been responding steadily for at least `time`, that is, with no more than
 * 100 ms between two responses. */
bool drill_client_service_is_stable(struct drill_client *c, span time);
/* Returns the longest time between two responses since drill_client_reset_outage(), including a gap that has
 * not ended yet. */
span drill_client_longest_outage(struct drill_client *c);
