/* Sends TCP segments for connections that have no socket on this node, whatever the node's firewall allows. */
#pragma once

#include "net/tcp/table.h"

struct segment_sender {
        int raw[2]; /* For IPv4 and IPv6; negative if the kernel lacks that family. */
        int packet;
        struct mnl_socket *routes;
        /* The next hop that was looked up last, for which connection's addresses, and until when it is used. */
        struct sockaddr_storage hop;
        struct connection hop_of;
        instant hop_until;
};

/* Needs CAP_NET_RAW. Returns 0 or a negative errno. */
[[nodiscard]] int segment_sender_open(struct segment_sender *s);
/* Sends a segment with sequence numbers of zero. A client that has the connection discards the segment, and
 * answers with the true numbers. Any other client answers with a reset. `attempt` counts from 0. */
void segment_send_probe(struct segment_sender *s, const struct connection *id, unsigned attempt);
void segment_send_reset(struct segment_sender *s, const struct connection *id, uint32_t sequence,
                        uint32_t acknowledgment);

/* Returns a nonblocking raw socket with large buffers, or a negative errno. */
[[nodiscard]] int segment_open_raw_socket(int family, int protocol);
