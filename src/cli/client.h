/* A test client that measures how long a service is unreachable, for `haven drill`. A separate thread opens a
 * TCP connection every few milliseconds, and records the gaps between the responses. */
#pragma once

#include "base/instant.h"

#include <stdbool.h>

struct client;

/* Returns true if an interface of this machine has the address. A client may only be pointed at such an
 * address: havend may run in another network namespace than the caller, and in the caller's network the
 * address may belong to an unrelated host. */
bool client_is_own(const char *address);

/* Starts a client. `address` must be numeric, and must have passed client_is_own(). Port 0 means that no
 * service is known; a refused connection then also counts as a response from the node. Returns NULL if the
 * address is invalid or the thread cannot be created. */
struct client *client_new(const char *address, int port);
void client_free(struct client *c);

/* Returns true if there has been a response since client_new(). */
bool client_answered(struct client *c);
/* Starts a new measurement by resetting the longest gap. */
void client_begin(struct client *c);
/* Returns true if responses have arrived without a gap for at least `time`. */
bool client_quiet(struct client *c, span time);
/* Returns the longest time between two responses since client_begin(), including a gap that has not ended
 * yet. */
span client_longest(struct client *c);
