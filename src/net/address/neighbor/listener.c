/* Manages the shared ARP and neighbor discovery sockets of haven-core, and keeps their kernel filters matched
 * to the subscribed addresses. */
#include "net/address/neighbor/listener.h"

#include "base/cleanup.h"
#include "base/handle.h"
#include "base/poll.h"
#include "net/address/neighbor/socket.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>

/* The packet limit for one loop iteration, so that a packet storm cannot starve other work. */
#define PACKETS_PER_ITERATION 256
/* The packet limit for neighbor_listener_drain(). It covers the socket buffer, which holds the replies for
 * thousands of addresses. */
#define DRAIN_PACKETS_MAX 8192
/* The number of sockets that hold multicast group memberships. Addresses that end in the same three bytes
 * share a solicited-node group, and a socket can join a group only once, so each such address needs a
 * different socket. */
#define MULTICAST_SOCKETS_MAX 4
/* The maximum number of multicast groups joined for duplicate address probes that run ahead of
 * address_acquire(). These groups are left again just before the addresses are added. Many of them would slow
 * the adding down, because Linux compares every group with every group that was left in the last few
 * seconds. */
#define EARLY_PROBE_MULTICAST_GROUPS_MAX 32
#define BUCKET_BITS                      8
#define BUCKET_COUNT                     (1U << BUCKET_BITS)

struct neighbor_listener {
        struct neighbor_listener *next, **all;
        uv_poll_t poll;
        int fd;
        unsigned ifindex;
        sa_family_t family;
        /* These sockets only hold multicast group memberships, and receive nothing. */
        int multicast_fd[MULTICAST_SOCKETS_MAX];
        size_t multicast_fd_count, joined_group_count;
        /* The subscriptions, hashed by IP address. A packet concerns at most two addresses, so at most two
         * buckets are searched. uthash does not fit, because it requires unique keys. */
        struct neighbor_subscription *bucket[BUCKET_COUNT];
        /* While a packet is being dispatched, the subscription to be visited next.
         * neighbor_listener_unsubscribe() advances this pointer if it removes that subscription. */
        struct neighbor_subscription *cursor;
        bool dispatching;
        size_t count;
        /* How many subscriptions are not NEIGHBOR_LISTEN_NONE, and how many are NEIGHBOR_LISTEN_ALL. */
        size_t active_count, listen_all_count;
        /* The range of socket_filter_address_key() over all addresses ever subscribed. */
        uint32_t lowest, highest;
};

/* Returns the hash bucket of an address. Fibonacci hashing (Knuth 6.4) spreads consecutive addresses well. */
static struct neighbor_subscription **hash_bucket(struct neighbor_listener *listener, const struct ip *ip)
{
        return &listener->bucket[socket_filter_address_key(ip) * 2654435769U >> (32 - BUCKET_BITS)];
}

/* Makes the socket's BPF filter match the subscribed addresses. Errors are ignored. An outdated filter either
 * drops replies, so that an address stays unverified, or passes too much, which only causes extra wakeups. */
static void update_socket_filter(const struct neighbor_listener *listener)
{
        struct filter_address_set claimed = {.lowest = listener->lowest, .highest = listener->highest},
                                  asking = claimed;
        bool many = listener->count > FILTER_ADDRESSES_MAX;

        claimed.count = many && listener->active_count > 0 ? listener->count : 0;
        asking.count = many && listener->listen_all_count > 0 ? listener->count : 0;
        for (size_t i = 0; !many && i < BUCKET_COUNT; i++)
                for (const struct neighbor_subscription *sub = listener->bucket[i]; sub; sub = sub->next) {
                        if (sub->mode != NEIGHBOR_LISTEN_NONE)
                                claimed.key[claimed.count++] = socket_filter_address_key(&sub->ip);
                        if (sub->mode == NEIGHBOR_LISTEN_ALL)
                                asking.key[asking.count++] = socket_filter_address_key(&sub->ip);
                }
        (void)socket_filter_attach(listener->fd, listener->family, &claimed, &asking);
}

static bool subscription_matches(const struct neighbor_subscription *sub,
                                 const struct neighbor_packet *packet)
{
        if (sub->mode == NEIGHBOR_LISTEN_ALL)
                return ip_equal(&packet->subject, &sub->ip) || ip_equal(&packet->to, &sub->ip);
        return sub->mode == NEIGHBOR_LISTEN_CLAIMS && ip_equal(&packet->subject, &sub->ip);
}

static void dispatch_to_bucket(struct neighbor_listener *listener, struct neighbor_subscription *first,
                               const struct neighbor_packet *packet)
{
        for (struct neighbor_subscription *sub = first; sub; sub = listener->cursor) {
                listener->cursor = sub->next;
                if (subscription_matches(sub, packet))
                        sub->on_packet(sub->user, packet);
        }
}

static void dispatch_packet(struct neighbor_listener *listener, const struct neighbor_packet *packet)
{
        struct neighbor_subscription **of = hash_bucket(listener, &packet->subject),
                                     **to = hash_bucket(listener, &packet->to);

        dispatch_to_bucket(listener, *of, packet);
        if (to != of)
                dispatch_to_bucket(listener, *to, packet);
}

static void receive_packets(struct neighbor_listener *listener, int max_packets)
{
        struct neighbor_packet packet;

        if (listener->dispatching)
                return;
        listener->dispatching = true;
        for (int i = 0; i < max_packets && listener->fd != -1; i++) {
                int r = neighbor_socket_receive(listener->fd, listener->family, &packet);
                if (r == -EAGAIN)
                        break;
                if (r == 1)
                        dispatch_packet(listener, &packet);
        }
        listener->dispatching = false;
}

void neighbor_listener_drain(struct neighbor_listener *listener)
{
        receive_packets(listener, DRAIN_PACKETS_MAX);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
        receive_packets(poll->data, PACKETS_PER_ITERATION);
        /* Keep polling after a socket error. The error means that the interface went down, which
         * netlink/monitor.c reports. */
        poll_restart_after_error(poll, status, UV_READABLE, on_readable);
}

static void close_listener(struct neighbor_listener *listener)
{
        LL_DELETE(*listener->all, listener);
        uv_close((uv_handle_t *)&listener->poll, loop_free_handle_data);
        cleanup_close(&listener->fd);
        while (listener->multicast_fd_count > 0)
                close(listener->multicast_fd[--listener->multicast_fd_count]);
}

static int open_listener(uv_loop_t *loop, struct neighbor_listener **all, unsigned ifindex,
                         sa_family_t family)
{
        struct neighbor_listener *listener = calloc(1, sizeof(*listener));

        if (!listener)
                return -ENOMEM;
        *listener = (struct neighbor_listener){
                .next = *all, .all = all, .ifindex = ifindex, .family = family, .lowest = UINT32_MAX};
        listener->fd = neighbor_socket_open(family, ifindex);
        int r = listener->fd < 0 ? listener->fd : uv_poll_init(loop, &listener->poll, listener->fd);
        if (r < 0) {
                cleanup_close(&listener->fd);
                free(listener);
                return r;
        }
        listener->poll.data = listener;
        *all = listener;
        r = uv_poll_start(&listener->poll, UV_READABLE, on_readable);
        if (r < 0)
                close_listener(listener);
        return r;
}

static struct neighbor_listener *find_listener(struct neighbor_listener *all, unsigned ifindex,
                                               sa_family_t family)
{
        while (all && (all->ifindex != ifindex || all->family != family))
                all = all->next;
        return all;
}

int neighbor_listener_subscribe(uv_loop_t *loop, struct neighbor_listener **all, unsigned ifindex,
                                struct neighbor_subscription *sub)
{
        struct neighbor_listener *listener = find_listener(*all, ifindex, sub->ip.family);
        uint32_t ip = socket_filter_address_key(&sub->ip);

        if (!listener) {
                int r = open_listener(loop, all, ifindex, sub->ip.family);
                if (r < 0)
                        return r;
                listener = *all;
        }
        bool wider = ip < listener->lowest || ip > listener->highest;
        listener->lowest = ip < listener->lowest ? ip : listener->lowest;
        listener->highest = ip > listener->highest ? ip : listener->highest;
        sub->listener = listener;
        sub->mode = NEIGHBOR_LISTEN_NONE;
        sub->multicast_fd = -1;
        sub->next = *hash_bucket(listener, &sub->ip);
        *hash_bucket(listener, &sub->ip) = sub;
        listener->count++;
        if (listener->count == FILTER_ADDRESSES_MAX + 1 ||
            (listener->count > FILTER_ADDRESSES_MAX && wider && listener->active_count > 0))
                update_socket_filter(listener);
        return 0;
}

static bool set_multicast_membership(const struct neighbor_subscription *sub, int fd, int option)
{
        struct ip group = ndp_solicited_node(&sub->ip);
        struct ipv6_mreq request = {.ipv6mr_interface = sub->listener->ifindex};

        memcpy(&request.ipv6mr_multiaddr, group.bytes, sizeof(request.ipv6mr_multiaddr));
        return setsockopt(fd, IPPROTO_IPV6, option, &request, sizeof(request)) == 0;
}

/* A failure to join the multicast group is ignored. A host that already has the address sends its reply to
 * the all-nodes group, so that reply still arrives. Only a simultaneous probe by another host would be
 * missed. */
void neighbor_listener_join_multicast(struct neighbor_subscription *sub, bool early)
{
        struct neighbor_listener *listener = sub->listener;

        if (early && listener->joined_group_count >= EARLY_PROBE_MULTICAST_GROUPS_MAX)
                return;
        for (size_t i = 0; sub->multicast_fd == -1 && i < MULTICAST_SOCKETS_MAX; i++) {
                if (i == listener->multicast_fd_count) {
                        listener->multicast_fd[i] = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
                        if (listener->multicast_fd[i] == -1)
                                return;
                        listener->multicast_fd_count++;
                }
                if (set_multicast_membership(sub, listener->multicast_fd[i], IPV6_JOIN_GROUP)) {
                        sub->multicast_fd = listener->multicast_fd[i];
                        listener->joined_group_count++;
                }
        }
}

void neighbor_listener_set_mode(struct neighbor_subscription *sub, enum neighbor_listen_mode mode)
{
        struct neighbor_listener *listener = sub->listener;
        bool any = listener->active_count > 0, all = listener->listen_all_count > 0;

        if (sub->mode == mode)
                return;
        if (sub->multicast_fd != -1) {
                set_multicast_membership(sub, sub->multicast_fd, IPV6_LEAVE_GROUP);
                listener->joined_group_count--;
                sub->multicast_fd = -1;
        }
        listener->active_count -= sub->mode != NEIGHBOR_LISTEN_NONE;
        listener->listen_all_count -= sub->mode == NEIGHBOR_LISTEN_ALL;
        sub->mode = mode;
        listener->active_count += mode != NEIGHBOR_LISTEN_NONE;
        listener->listen_all_count += mode == NEIGHBOR_LISTEN_ALL;
        if (listener->count <= FILTER_ADDRESSES_MAX || any != (listener->active_count > 0) ||
            all != (listener->listen_all_count > 0))
                update_socket_filter(listener);
}

void neighbor_listener_unsubscribe(struct neighbor_subscription *sub)
{
        struct neighbor_listener *listener = sub->listener;
        struct neighbor_subscription **bucket = hash_bucket(listener, &sub->ip);

        neighbor_listener_set_mode(sub, NEIGHBOR_LISTEN_NONE);
        LL_DELETE(*bucket, sub);
        if (listener->cursor == sub)
                listener->cursor = sub->next;
        listener->count--;
        if (listener->count == 0)
                close_listener(listener);
        else if (listener->count == FILTER_ADDRESSES_MAX)
                update_socket_filter(listener);
}
