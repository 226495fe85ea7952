/* Sends and receives the ARP or IPv6 neighbor discovery packets for one virtual IP on one interface. A
 * `struct neighbor_endpoint` holds the state for one such pair.
 *
 * All endpoints send through one shared packet socket, which receives nothing. An endpoint receives through
 * the socket of its interface (listener.h), whose kernel filter keeps ordinary traffic from waking the
 * process. The sockets are opened in advance, so that no time is spent on opening them during a failover. */
#pragma once

#include "net/address/neighbor/classify.h"

#include <uv.h>

struct neighbor_endpoint;

enum neighbor_listen_mode {
        NEIGHBOR_LISTEN_NONE,   /* The address is not held, so all packets are ignored. */
        NEIGHBOR_LISTEN_CLAIMS, /* The address is held and verified, so only claims by other hosts matter. */
        /* A duplicate address probe or a reachability verification is running, so all packets about the
         * address matter. */
        NEIGHBOR_LISTEN_ALL,
};

typedef void neighbor_event_fn(void *user, const struct neighbor_event *heard);

struct neighbor_interface {
        unsigned ifindex;
        const char *device;
        struct mac own_mac;
};

/* Opens the packet socket through which all endpoints send. Returns the descriptor or a negative errno. Close
 * it after the last endpoint has been freed. */
[[nodiscard]] int neighbor_open_send_socket(void);

struct neighbor_listener;

/* Creates the ARP or NDP endpoint for `ip` on one interface, initially with NEIGHBOR_LISTEN_NONE. `sender` is
 * the shared sending socket. `all` points to the process's list of receiving sockets, which starts as NULL.
 * Both must outlive the endpoint. Returns 0 or a negative errno. */
[[nodiscard]] int neighbor_endpoint_new(uv_loop_t *loop, int sender, struct neighbor_listener **all,
                                        const struct neighbor_interface *place, const struct ip *ip,
                                        neighbor_event_fn *on_heard, void *user,
                                        struct neighbor_endpoint **ret_endpoint);
/* Frees the endpoint, after which `on_heard` is not called again. Accepts NULL. */
void neighbor_endpoint_free(struct neighbor_endpoint *endpoint);

void neighbor_endpoint_set_mac(struct neighbor_endpoint *endpoint, struct mac own);
void neighbor_set_listen_mode(struct neighbor_endpoint *endpoint, enum neighbor_listen_mode attention);
/* Rereads whether this host forwards IPv6 packets on the interface, because advertisements carry a router
 * flag. The call reads a file in /proc. */
void neighbor_refresh_router_flag(struct neighbor_endpoint *endpoint);

/* The sending functions send immediately, and return 0 or a negative errno (-ENETDOWN while the interface is
 * down). */
int neighbor_send_announcement(struct neighbor_endpoint *endpoint);
/* Sends one duplicate address probe. `early` means that the probe runs in advance, before address_acquire()
 * has been called. */
int neighbor_send_duplicate_probe(struct neighbor_endpoint *endpoint, bool early);
/* Processes the packets that have already arrived, without waiting for the event loop. */
void neighbor_receive_pending(struct neighbor_endpoint *endpoint);
int neighbor_send_verify_request(struct neighbor_endpoint *endpoint, const struct ip *neighbour);
/* Requests the MAC address of `target`, with `source` as the source address, or with none if `source` is
 * NULL. */
int neighbor_send_mac_request(int sender, unsigned ifindex, struct mac own, const struct ip *source,
                              const struct ip *target);
