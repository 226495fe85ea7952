/* Lists the TCP connections that the kernel knows: its sockets, the NAT entries of conntrack, and the connections
 * of IPVS. The time grows with their number, so a scan is never done periodically. */
#pragma once

#include "net/tcp/table.h"

enum scan_flags {
        SCAN_FORWARDED = 1, /* The connection has no socket of its own here. */
        /* The tap would have recorded the connection, and will see its end. Without this flag, the connection
         * is reported only to show that it can continue. */
        SCAN_OBSERVABLE = 2,
        SCAN_CLOSING = 4, /* The client has not acknowledged the socket's FIN. */
};

typedef void scan_fn(void *user, const struct connection *id, unsigned flags);

/* Reports the connections of all local addresses. Returns false if some may be missing. */
bool scan_connections(scan_fn *on_connection, void *user);
