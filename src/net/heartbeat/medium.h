/* The interface between transport.c and a medium, which is one way of carrying packets between nodes: UDP, a
 * serial line or a shared disk.
 *
 * A medium serves all links of its types (enum link_type in config.h). Links are identified by their index in
 * config.link, which is the same on all nodes. A medium carries opaque bytes, and identifies their sender by
 * its address, its serial line or its place on the disk. This is not proof of the sender, so transport.c
 * authenticates each packet and checks that it names the same sender.
 *
 * A medium never blocks. It queues at most one unsent packet per receiver, because a newer packet makes an
 * older one obsolete. A missing address or device is not a fatal error: the medium reports it through
 * `on_error_change`, and keeps retrying. */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"
#include "config/config.h"
#include "net/heartbeat/packet.h"

#include <stddef.h>
#include <stdint.h>
#include <uv.h>

struct medium;

/* The `node` argument of `on_error_change` if the error is at this node's own end of the link. */
#define MEDIUM_NODE_SELF (-1)
#define MEDIUM_NODE_NONE (-1) /* The `node` argument of `on_rejected` if the sender is not a cluster node. */

/* Callbacks from the medium, which run in the event loop. They may send packets, but must not free the
 * medium. */
struct medium_hooks {
        /* A packet has arrived, apparently from `node`. A packet that is longer than `max_size` is truncated
         * to `max_size` + 1 bytes. `from` is the source address, or NULL if the medium has no addresses.
         * `received` is read from the clock after the packet was read (docs/internals/rules.md, rule 19). */
        void (*on_packet)(void *user, int node, int link, const struct ip *from, const uint8_t *bytes,
                          size_t n, instant received);
        /* Input was rejected before authentication, as PACKET_UNKNOWN_ADDRESS or PACKET_NOISE. */
        void (*on_rejected)(void *user, int node, int link, enum packet_result why, const struct ip *from,
                            instant received);
        /* The other machine reports that no process is listening, so its havend is not running. This is only
         * a hint, because anyone can forge it. */
        void (*on_unreachable)(void *user, int node, int link);
        /* The error state of sending to `node`, or of this node's own end of the link, has changed. `error`
         * is a negative errno, or 0 if the link works again. This hook may be called from within `create` and
         * `send`. */
        void (*on_error_change)(void *user, int node, int link, int error);
        void *user;
        size_t max_size;
};

/* The operations of one type of heartbeat medium: UDP, serial line or shared disk. */
struct medium_ops {
        unsigned link_types; /* bit LINK_x is set for each type of link that the medium serves */
        /* Opens all links of node `self` that the medium serves. `config` is used only during the call.
         * Returns 0, or a negative errno if memory is lacking. */
        int (*create)(uv_loop_t *loop, const struct config *config, int self,
                      const struct medium_hooks *hooks, struct medium **ret_medium);
        /* Closes the medium. No hook is called afterwards, and the memory is freed by the end of the next
         * event loop iteration. */
        void (*free)(struct medium *m);
        /* Sends a packet to a node that shares the link with this node. Returns 0 or a negative errno, which
         * `on_error_change` also reports. */
        int (*send)(struct medium *m, int node, int link, const uint8_t *bytes, size_t n);
        /* Sends a padded packet to test whether the link carries large packets (size_test.h). Errors are not
         * reported, because a link can fail this test and still carry heartbeats. This member is NULL if the
         * medium does not support the test. */
        void (*send_test)(struct medium *m, int node, int link, const uint8_t *bytes, size_t n);
        /* Returns the current error of sending to `node` on the link: 0 or a negative errno. */
        int (*error)(const struct medium *m, int node, int link);
};

/* The base of each medium's state. `create` allocates a larger structure that has this one as its first
 * member. */
struct medium {
        const struct medium_ops *ops;
};

extern const struct medium_ops medium_udp, medium_serial;
extern const struct medium_ops medium_disk_relay; /* Heartbeats over the shared quorum disk (disk_relay.h). */
