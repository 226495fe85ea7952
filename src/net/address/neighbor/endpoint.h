/* Sends and receives the ARP or IPv6 neighbor discovery packets for one virtual IP on one interface. A
 * `struct wire` holds the state for one such pair.
 *
 * All wires send through one shared packet socket, which receives nothing. A wire receives through the socket
 * of its interface (listener.h), whose kernel filter keeps ordinary traffic from waking the process. The sockets
 * are opened in advance, so that no time is spent on opening them during a failover. */
#pragma once

#include "net/address/neighbor/classify.h"

#include <uv.h>

struct wire;

enum wire_attention {
        WIRE_DEAF,   /* The address is not held, so all packets are ignored. */
        WIRE_CLAIMS, /* The address is held and verified, so only claims by other hosts matter. */
        WIRE_ALL,    /* A probe or a verification is in progress. */
};

typedef void wire_heard_fn(void *user, const struct heard *heard);

struct wire_place {
        unsigned ifindex;
        const char *device;
        struct mac own;
};

/* Returns the shared socket for sending, or a negative errno. Close it after the last wire has been freed. */
int wire_sender_open(void);

struct ears;

/* Creates a wire, initially with WIRE_DEAF. `sender` and `all` must remain valid as long as the wire exists,
 * and `*all` must initially be NULL. Returns 0 or a negative errno. */
int wire_new(uv_loop_t *loop, int sender, struct ears **all, const struct wire_place *place,
             const struct ip *ip, wire_heard_fn *on_heard, void *user, struct wire **ret_wire);
/* Frees the wire, after which `on_heard` is not called again. Accepts NULL. */
void wire_free(struct wire *w);

void wire_set_own_mac(struct wire *w, struct mac own);
void wire_listen(struct wire *w, enum wire_attention attention);
/* Rereads whether this host forwards IPv6 packets on the interface, because advertisements carry a router
 * flag. The call reads a file in /proc. */
void wire_refresh(struct wire *w);

/* The sending functions send immediately, and return 0 or a negative errno (-ENETDOWN while the interface is
 * down). */
int wire_announce(struct wire *w);
int wire_probe(struct wire *w, bool early); /* `early` means that address_take() has not been called yet. */
/* Processes the packets that have already arrived, without waiting for the event loop. */
void wire_hear(struct wire *w);
int wire_ask(struct wire *w, const struct ip *neighbour);
/* Requests the MAC address of `target`, with `source` as the source address, or with none if `source` is
 * NULL. */
int wire_request(int sender, unsigned ifindex, struct mac own, const struct ip *source,
                 const struct ip *target);
