/* Resets the TCP connections of a virtual IP that is about to be removed. */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"

/* Tests whether the kernel can close the connections of other processes (CONFIG_INET_DIAG_DESTROY). Returns 0
 * if it can, or a negative errno. The test also makes the kernel load its module now instead of during a
 * switchover. */
int tcp_reset_check_support(void);
/* Closes as many connections with the local address `local` as possible before `until`. The peer gets a TCP
 * reset, and the local program finds its connection aborted. Listening sockets are not affected. Returns the
 * number of closed connections, or a negative errno. */
int tcp_reset_connections(const struct ip *local, instant until);
/* Counts those connections, and the ones that are being opened. After `until`, the count stops as soon as it is
 * not 0. Returns the count or a negative errno. */
int tcp_count_connections(const struct ip *local, instant until);
