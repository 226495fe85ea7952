/* Receives the ARP or neighbor discovery packets of an interface, and dispatches them to the virtual IPs. A
 * `struct neighbor_listener` is the socket for one interface and address family, and a
 * `struct neighbor_subscription` is the subscription of one address.
 *
 * The addresses share a socket for three reasons. The kernel tests every packet against the filter of every
 * socket, closing a packet socket takes some tens of milliseconds, and a process has only about a thousand
 * descriptors. */
#pragma once

#include "net/address/neighbor/endpoint.h"
#include "net/address/neighbor/socket.h"

struct neighbor_listener;

/* Receives a packet. The callback may call neighbor_listener_unsubscribe() and free its
 * `struct neighbor_subscription`. */
typedef void neighbor_packet_fn(void *user, const struct neighbor_packet *packet);

struct neighbor_subscription {
        struct ip ip;
        neighbor_packet_fn *on_packet;
        void *user;
        /* The remaining fields are private to listener.c. */
        struct neighbor_listener *listener;
        struct neighbor_subscription *next;
        enum neighbor_listen_mode mode;
        int multicast_fd; /* The socket that has joined the solicited-node group for `ip`, or -1. */
};

/* Subscribes `sub`, initially with NEIGHBOR_LISTEN_NONE. `all` is the process's list of sockets; a socket for
 * this interface and family is added if necessary. Returns 0 or a negative errno. */
[[nodiscard]] int neighbor_listener_subscribe(uv_loop_t *loop, struct neighbor_listener **all,
                                              unsigned ifindex, struct neighbor_subscription *sub);
void neighbor_listener_unsubscribe(struct neighbor_subscription *sub);
void neighbor_listener_set_mode(struct neighbor_subscription *sub, enum neighbor_listen_mode mode);
/* For IPv6, joins the solicited-node multicast group of the address, so that this node receives the probes of
 * another host that wants the same address (RFC 4862 5.4.2). The membership ends when
 * neighbor_listener_set_mode() changes the subscription's listen mode.
 *
 * `early` means that the probe runs before address_acquire() is called. Only a limited number of early probes
 * join their multicast groups. That is sufficient, because if two nodes compete for a resource group, a
 * conflict on one of its addresses makes one node back off. */
void neighbor_listener_join_multicast(struct neighbor_subscription *sub, bool early);
/* Processes the packets that have already arrived. */
void neighbor_listener_drain(struct neighbor_listener *listener);
