/* Carries the encrypted messages of haven-tcp between the nodes.
 *
 * The datagrams have the addresses and ports of heartbeats, so they pass every firewall and NAT that heartbeats
 * pass. A raw socket sends and receives them, and the sockets of haven-core discard them in the kernel
 * (net/heartbeat/udp.c). */
#pragma once

#include "net/heartbeat/cipher.h"
#include "net/tcp/ipc.h"

#define LINK_SOCKETS 2 /* IPv4 and IPv6 */

struct links {
        const struct tcp_setup *setup;
        const struct tcp_state *state;
        struct packet_cipher cipher[KEYS_MAX]; /* By the key that encrypts. */
        int fd[LINK_SOCKETS];                  /* -1 if no link has that family. */
        /* The link and the key that last worked for each node, or that are being tried. */
        struct link_choice {
                unsigned link, key;
        } choice[NODES_MAX];
};

typedef void link_message_fn(void *user, int node, const uint8_t *bytes, size_t n);

/* Opens the sockets, which needs CAP_NET_RAW. `setup` and `state` must outlive `l`. Returns 0 or a negative
 * errno. */
[[nodiscard]] int links_open(struct links *l, const struct tcp_setup *setup, const struct tcp_state *state);
/* Sends a message, unless no link to the node works. With `is_retry`, changes to another key or link. */
void links_send(struct links *l, int node, const uint8_t *bytes, size_t n, bool is_retry);
/* Reads some of the datagrams that wait on `fd`, and delivers the authentic ones. */
void links_receive(struct links *l, int fd, link_message_fn *on_message, void *user);
