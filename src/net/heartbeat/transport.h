/* Sends and receives the messages between nodes, in the event loop of haven-core. Each message is sent on
 * every link, and each incoming packet is authenticated and checked for replay. Rejected packets are counted
 * by reason.
 *
 * A message that `on_message` delivers was created by the node that it names, for this node and in this
 * cluster. It is newer than all earlier messages from that node. Two checks are left to the caller. The first
 * is whether the sender currently receives this node's messages, which the field `echo` shows. The second is
 * whether the sender has the same list of nodes, which the field `members` shows (docs/internals/rules.md,
 * rule 26). */
#pragma once

#include "cluster/message.h"
#include "config/config.h"
#include "net/heartbeat/key.h"
#include "net/heartbeat/packet.h"

#include <stdint.h>
#include <uv.h>

struct transport;
struct medium;

/* Maximum size of the data that is piggybacked on a heartbeat. The heartbeat and the data together usually
 * fit into one Ethernet frame. */
#define PIGGYBACK_SIZE_MAX 1200

/* Callbacks, of which all but `on_message` may be NULL. They may send messages, but must not free the
 * transport. */
struct transport_hooks {
        /* A new message has arrived. Messages are sent on every link, and only the first copy is delivered
         * here. `m` is valid until the hook returns. `received` is read from the clock after the packet was
         * read. */
        void (*on_message)(void *user, const struct message *m, int link, instant received);
        /* Another copy of a message has arrived on another link, which shows only that the link works. */
        void (*on_duplicate)(void *user, int node, int link, instant received);
        /* The other machine reports that no process is listening, so its havend is not running. This is only
         * a hint, because anyone can forge it. */
        void (*on_unreachable)(void *user, int node, int link);
        /* A packet was rejected, and should be logged. Called at most once a minute for each reason and node.
         * `node` is -1 for an unknown sender; all such senders together are reported at most once a minute.
         * `from` is NULL if the link has no addresses. */
        void (*on_rejected)(void *user, int node, int link, enum packet_result why, const struct ip *from);
        /* Supplies data to piggyback on a packet to `node`. Writes up to `size` bytes, which is at most
         * PIGGYBACK_SIZE_MAX, and returns their number, or 0 for no data. The data is sent only on UDP links,
         * and may be lost, duplicated or delayed. */
        size_t (*get_piggyback)(void *user, int node, uint8_t *bytes, size_t size);
        /* Delivers piggybacked data. The data is from that node, for this node and this cluster, and is not a
         * replay. */
        void (*on_piggyback)(void *user, int node, const uint8_t *bytes, size_t n);
        /* Sending on a link has begun to fail, or works again (`error` is 0). `node` is -1 for this node's
         * own end of the link. Called once per change, possibly from within transport_new() or
         * transport_send(). */
        void (*on_link_change)(void *user, int node, int link, int error);
        void *user;
};

struct transport_packet_counter {
        uint64_t count;
        /* The source address of the last packet counted here. The family is 0 if its link has no IP
         * addresses. */
        struct ip from;
        int link;
        instant at;
};

struct transport_link_stats {
        uint64_t sent;
        uint64_t received; /* accepted packets, including `duplicates` */
        uint64_t duplicates;
        uint64_t errors;
        int error; /* current state: 0 or a negative errno */
};

/* Opens the links of node `self`. `config` and `keys` are used only during the call. Returns 0 or a negative
 * errno. */
[[nodiscard]] int transport_new(uv_loop_t *loop, const struct config *config, int self,
                                const struct keyring *keys, const struct transport_hooks *hooks,
                                struct transport **ret_transport);
/* Closes the transport. No hook is called afterwards. The event loop must run once more to free all
 * memory. */
void transport_free(struct transport *t);

/* Returns the medium that carries heartbeats over the shared quorum disk (disk_relay.h), or NULL if there is
 * no such link. */
struct medium *transport_get_disk_relay(struct transport *t);

/* Replaces the keys at run time. Returns false if they are unchanged. */
bool transport_set_keys(struct transport *t, const struct keyring *keys);
/* Returns whether `keys` contains the key that `node` used for its last message, so that this node would
 * still understand `node` after switching to `keys`. Also returns true if no message has arrived yet. */
bool transport_keyring_has_peer_key(const struct transport *t, int node, const struct keyring *keys);

/* Encrypts the complete message `m`, and sends it on every link to that node. Returns 0 if it was sent on at
 * least one link, otherwise a negative errno. */
int transport_send(struct transport *t, int node, const struct message *m);

/* Returns the packet counters, indexed by enum packet_result. The entry PACKET_ACCEPTED counts the accepted
 * packets. */
const struct transport_packet_counter *transport_get_packet_counters(const struct transport *t);
/* Returns the statistics of a link, which this node must share with `node`. `link` is the index in
 * config.link. */
void transport_get_link_stats(const struct transport *t, int node, int link,
                              struct transport_link_stats *ret_link);
