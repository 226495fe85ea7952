/* Receives the ARP or neighbor discovery packets of an interface, and dispatches them to the virtual IPs. A
 * `struct ears` is the socket for one interface and address family, and a `struct ear` is the subscription of
 * one address.
 *
 * The addresses share a socket for three reasons. The kernel runs every packet past every socket, closing a
 * packet socket takes some tens of milliseconds, and a process has only about a thousand descriptors. */
#pragma once

#include "net/address/neighbor/socket.h"
#include "net/address/neighbor/endpoint.h"

struct ears;

/* Receives a packet. The callback may call ears_leave() and free its `struct ear`. */
typedef void ear_fn(void *user, const struct said *said);

struct ear {
        struct ip ip;
        ear_fn *on_said;
        void *user;
        /* The remaining fields are private to listener.c. */
        struct ears *ears;
        struct ear *next;
        enum wire_attention attention;
        int askers; /* The socket that has joined the solicited-node group for `ip`, or -1. */
};

/* Subscribes `e`, initially with WIRE_DEAF. `all` is the process's list of sockets; a socket for this
 * interface and family is added if necessary. Returns 0 or a negative errno. */
int ears_join(uv_loop_t *loop, struct ears **all, unsigned ifindex, struct ear *e);
void ears_leave(struct ear *e);
void ears_listen(struct ear *e, enum wire_attention attention);
/* For IPv6, joins the solicited-node multicast group of the address, so that this node receives the probes of
 * another host that wants the same address (RFC 4862 5.4.2). The membership ends when ears_listen() changes
 * the subscription's attention.
 *
 * `early` means that the probe runs in advance of a start. Only a limited number of early probes join their
 * groups. That is sufficient, because if two nodes compete for a resource group, a conflict on one of its
 * addresses makes one node back off. */
void ears_join_askers(struct ear *e, bool early);
/* Processes the packets that have already arrived. */
void ears_hear(struct ears *ears);
