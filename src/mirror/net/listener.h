/* Accepts the TCP connections of haven-mirror. All mirrors of a node share one port, although each mirror has
 * its own process. The process that has bound the port reads the mirror ID from each connection, and passes
 * the socket to that mirror's process. */
#pragma once

#include "base/net/ip.h"

#include <stdint.h>

/* Called in a separate thread for each connection. The callback owns `fd`. */
typedef void mirror_connection_fn(void *user, int fd);

/* Starts accepting connections for the mirror `id`, until the process exits. Binding is retried until the
 * address and the port are available. If `count` is 0, this process only receives the connections that
 * another listener passes on. Returns 0 or a negative errno. */
[[nodiscard]] int mirror_listener_open(const struct ip *ip, size_t count, uint16_t port, uint32_t id,
                                       mirror_connection_fn *on_connection, void *user);
