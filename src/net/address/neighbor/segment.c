/* Sends the requests of the periodic network checks (reachability.c, conflict.c), and records which hosts
 * reply. */
#include "net/address/neighbor/segment.h"

#include "base/cleanup.h"
#include "net/address/address.h"
#include "net/address/neighbor/socket.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

/* The packet limit for one segment_receive_replies(). It is high because, while a thousand addresses are
 * being verified, the gateway's replies for them arrive here too. */
#define RECEIVE_PACKETS_MAX 2048

struct network_segment *segment_find_or_add(struct network_segment **list, unsigned ifindex,
                                            sa_family_t family)
{
        struct network_segment *s = *list;

        while (s && (s->ifindex != ifindex || s->family != family))
                s = s->next;
        if (s || !(s = malloc(sizeof(*s))))
                return s;
        *s = (struct network_segment){.next = *list,
                                      .ifindex = ifindex,
                                      .family = family,
                                      .fd = -1,
                                      .gateway_refresh_at = INSTANT_LONG_AGO};
        *list = s;
        return s;
}

void segment_free_unused(struct network_segment **list)
{
        while (*list) {
                struct network_segment *s = *list;
                if (s->used) {
                        s->used = false;
                        list = &s->next;
                        continue;
                }
                *list = s->next;
                cleanup_close(&s->fd);
                free(s);
        }
}

struct neighbor_query *segment_find_query(struct network_segment *s, const struct ip *ip)
{
        for (size_t i = 0; i < s->count; i++)
                if (ip_equal(&s->query[i].ip, ip))
                        return &s->query[i];
        return nullptr;
}

bool segment_add_query(struct network_segment *s, const struct ip *ip, bool anonymous)
{
        if (segment_find_query(s, ip))
                return true;
        if (s->count == FILTER_ADDRESSES_MAX)
                return false;
        s->query[s->count++] = (struct neighbor_query){.ip = *ip, .may_omit_source = anonymous};
        return true;
}

/* Returns the node's own address on the interface, preferably in the network of `target`, or NULL. */
static const struct local_address *select_source_address(const struct network_segment *s,
                                                         struct vip_manager *manager, const struct ip *target)
{
        const struct address_table *all = &manager->interfaces.addresses;
        const struct local_address *other = nullptr;

        for (size_t i = 0; i < all->count; i++) {
                const struct local_address *a = &all->list[i];
                if (a->is_vip || a->ifindex != s->ifindex || a->ip.family != s->family ||
                    vip_is_managed(manager, &a->ip))
                        continue;
                if (ip_same_network(&a->ip, target, a->prefix))
                        return a;
                if (!other || ip_is_link_local(&a->ip))
                        other = a;
        }
        return other;
}

/* Sends the ARP or NDP request for one query. Send errors are ignored, so the request counts as unanswered,
 * as if the network had dropped it. */
static void send_query(const struct network_segment *s, struct vip_manager *manager, struct mac own,
                       const struct neighbor_query *q)
{
        const struct local_address *source = select_source_address(s, manager, &q->ip);

        if (source)
                neighbor_send_mac_request(manager->sender, s->ifindex, own, &source->ip, &q->ip);
        /* If the node has no address in the target's network, also send the request without a source address.
         * Both forms are needed: some routers ignore a request from outside their network, and others ignore
         * one without a source. */
        if (q->may_omit_source && (!source || !ip_same_network(&source->ip, &q->ip, source->prefix)))
                neighbor_send_mac_request(manager->sender, s->ifindex, own, nullptr, &q->ip);
}

static int listen_for_replies(struct network_segment *s)
{
        const struct filter_address_set none = {0};
        struct filter_address_set senders = {.count = s->count};

        if (s->fd < 0) {
                int fd = neighbor_socket_open(s->family, s->ifindex);
                if (fd < 0)
                        return fd;
                s->fd = fd;
        }
        for (size_t i = 0; i < s->count; i++)
                senders.key[i] = socket_filter_address_key(&s->query[i].ip);
        s->listening = s->count > 0;
        return socket_filter_attach(s->fd, s->family, &senders, &none);
}

void segment_send_queries(struct network_segment *s, struct vip_manager *manager)
{
        const struct net_interface *link = interfaces_by_index(&manager->interfaces, s->ifindex);

        if (!link || (s->count == 0 && !s->listening))
                return;
        s->error = listen_for_replies(s);
        for (size_t i = 0; !s->error && i < s->count; i++)
                send_query(s, manager, link->mac, &s->query[i]);
}

static void record_reply(struct network_segment *s, const struct vip_manager *manager,
                         const struct neighbor_packet *packet)
{
        bool ipv4 = s->family == AF_INET, has_mac = ipv4 || packet->ndp.has_mac;
        struct mac mac = ipv4 ? packet->arp.sender_mac : packet->ndp.mac;
        struct neighbor_query *q = segment_find_query(s, &packet->subject);

        if (!q || (ipv4 ? packet->arp.operation != ARP_REPLY : packet->ndp.type != NDP_ADVERTISEMENT))
                return;
        if (has_mac && interfaces_has_mac(&manager->interfaces, mac))
                return; /* The reply is from another interface of this node on the same network. */
        q->answered = true;
        for (size_t i = 0; has_mac && i < q->mac_count; i++)
                has_mac = !mac_equal(q->mac[i], mac);
        if (has_mac && q->mac_count < QUERY_REPLY_MACS_MAX)
                q->mac[q->mac_count++] = mac;
}

void segment_receive_replies(struct network_segment *s, const struct vip_manager *manager)
{
        struct neighbor_packet packet;

        for (int i = 0; s->listening && i < RECEIVE_PACKETS_MAX; i++) {
                int r = neighbor_socket_receive(s->fd, s->family, &packet);
                if (r == -EAGAIN)
                        break;
                if (r == 1)
                        record_reply(s, manager, &packet);
        }
}
