/* A test client that measures how long a service is unreachable, for `haven drill`. A separate thread opens a
 * TCP connection every few milliseconds, and records the gaps between the responses. */
#pragma once

#include "base/instant.h"

#include <stdbool.h>

struct client;

/* Returns true if `address` is assigned to an interface of this machine. The test client must connect only to
 * addresses that have passed this check. The reason is that havend may run in a different network namespace
 * from the caller. In the caller's network, a virtual IP that havend reports could belong to an unrelated
 * host. */
bool client_is_own(const char *address);

/* Starts a client that connects to `address` and `port`. `address` must be numeric, and must have passed
 * client_is_own(). Port 0 means that the port of the service is unknown. The client then tests only whether
 * some node has the address, so a refused connection also counts as a response. Returns NULL if the address
 * is invalid or the thread cannot be created. */
struct client *client_new(const char *address, int port);
void client_free(struct client *c);

/* Returns true if there has been a response since client_new(). */
bool client_answered(struct client *c);
/* Starts a new measurement by resetting the value that client_longest() returns. */
void client_begin(struct client *c);
/* Returns true if the service has been responding steadily for at least `time`, that is, with no more than
 * 100 ms between two responses. */
bool client_quiet(struct client *c, span time);
/* Returns the longest time between two responses since client_begin(), including a gap that has not ended
 * yet. */
span client_longest(struct client *c);
