/* Resets the TCP connections of a virtual IP that is about to be removed. */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"

/* Tests whether the kernel can close the connections of other processes (CONFIG_INET_DIAG_DESTROY). Returns 0
 * if it can, or a negative errno. The test also makes the kernel load its module now instead of during a
 * switchover. */
[[nodiscard]] int tcp_reset_check_support(void);
/* Closes as many connections with the local address `local` as possible before `until`, or only those with `peer`
 * if it is not NULL. The peer gets a TCP reset, and the local program finds its connection aborted. Listening
 * sockets are not affected. Returns the number of closed connections, or a negative errno. */
int tcp_reset_connections(const struct ip *local, const struct ip *peer, instant until);
/* Counts the connections of `local`, including those that are being opened, up to TCP_COUNT_MAX, which takes about
 * a millisecond. Stores the local port of one of them. Returns the count or a negative errno. */
#define TCP_COUNT_MAX 1000
int tcp_count_connections(const struct ip *local, uint16_t *ret_port);
