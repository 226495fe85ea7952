/* Sends ARP requests or neighbor solicitations on one interface in periodic batches ("rounds"), and collects
 * the replies. A "segment" is the state for one interface and address family.
 *
 * The requests carry the node's own address, so they do not change what a neighbor has cached for a virtual
 * IP. The event loop does not poll the socket. The replies wait in the socket buffer until
 * segment_receive_replies() reads them, so they do not wake the process, and none is missed if the process is
 * delayed. */
#pragma once

#include "base/instant.h"
#include "net/address/mac.h"
#include "net/address/neighbor/socket.h"

#define QUERY_REPLY_MACS_MAX 4

struct vip_manager;

struct neighbor_query {
        struct ip ip;
        /* The request may be sent without a source address. Other hosts interpret such a request as a
         * duplicate address probe. */
        bool may_omit_source;
        bool answered;
        size_t mac_count;
        struct mac mac[QUERY_REPLY_MACS_MAX]; /* The MAC addresses of the hosts that replied. */
};

struct network_segment {
        struct network_segment *next;
        unsigned ifindex;
        sa_family_t family;
        int fd;    /* -1 if the socket is not open. */
        int error; /* The error that kept the current batch of requests from being sent, or 0. */
        bool listening, used;
        struct ip gateway; /* The gateway of the default route; the family is 0 if there is none. */
        instant gateway_refresh_at;
        size_t count;
        struct neighbor_query query[FILTER_ADDRESSES_MAX];
};

/* Finds or creates the query state for one interface and address family. Returns NULL if memory runs out. */
struct network_segment *segment_find_or_add(struct network_segment **list, unsigned ifindex,
                                            sa_family_t family);
/* Frees the segments whose `used` flag is false, and resets the flag of the others for the next call. */
void segment_free_unused(struct network_segment **list);
/* Adds an ARP or NDP request for `ip` to the batch that segment_send_queries() sends next. The caller begins
 * a new batch by setting `count` to 0. Returns false if the batch is full. */
bool segment_add_query(struct network_segment *s, const struct ip *ip, bool anonymous);
void segment_send_queries(struct network_segment *s, struct vip_manager *manager);
void segment_receive_replies(struct network_segment *s, const struct vip_manager *manager);
/* Returns the request for `ip` in the current batch, or NULL. */
struct neighbor_query *segment_find_query(struct network_segment *s, const struct ip *ip);
