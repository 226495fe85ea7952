/* Manages the shared ARP and neighbor discovery sockets of haven-core, and keeps their kernel filters matched
 * to the subscribed addresses. */
#include "net/address/neighbor/listener.h"

#include "base/handle.h"
#include "base/poll.h"
#include "net/address/neighbor/socket_filter.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The packet limit for one loop iteration, so that a packet storm cannot starve other work. */
#define PACKETS_PER_ITERATION 256
/* The packet limit for neighbor_listener_drain(). It covers the socket buffer, which holds the replies for thousands of
 * addresses. */
#define DRAIN_PACKETS_MAX 8192
/* The number of sockets that hold multicast group memberships. Addresses that end in the same three bytes
 * share a solicited-node group, and a socket can join a group only once, so each such address needs a
 * different socket. */
#define MULTICAST_SOCKETS_MAX 4
/* The maximum number of multicast groups that early probes may join. Many memberships would slow down adding
 * the addresses, because Linux then compares every group with every group that was left in the last few
 * seconds. */
#define EARLY_PROBE_MEMBERSHIPS_MAX 32
#define BUCKET_BITS                 8
#define BUCKET_COUNT                (1U << BUCKET_BITS)

struct neighbor_listener {
        struct neighbor_listener *next, **all;
        uv_poll_t poll;
        int fd;
        unsigned ifindex;
        sa_family_t family;
        int multicast_fd
                [MULTICAST_SOCKETS_MAX]; /* These sockets only hold group memberships, and receive nothing. */
        size_t multicast_fd_count, joined;
        struct neighbor_subscription *bucket
                [BUCKET_COUNT]; /* Hashed by address, because a packet concerns at most two addresses. */
        /* While a packet is being dispatched, the subscription whose turn is next. neighbor_listener_unsubscribe() advances this
         * pointer if it removes that subscription. */
        struct neighbor_subscription *cursor;
        bool dispatching;
        size_t count;
        size_t active_count,
                listen_all_count; /* How many subscriptions are not NEIGHBOR_LISTEN_NONE, and how many are NEIGHBOR_LISTEN_ALL. */
        uint32_t lowest,
                highest; /* The range of socket_filter_address_key() over all addresses ever subscribed. */
};

/* Returns the hash bucket of an address. Fibonacci hashing (Knuth 6.4) spreads consecutive addresses well. */
static struct neighbor_subscription **hash_bucket(struct neighbor_listener *ears, const struct ip *ip)
{
        return &ears->bucket[socket_filter_address_key(ip) * 2654435769U >> (32 - BUCKET_BITS)];
}

/* Updates the socket filter. Errors are ignored: a filter that is too narrow only loses a verification, and
 * one that is too wide only causes extra wakeups. */
static void update_socket_filter(const struct neighbor_listener *ears)
{
        struct filter_address_set claimed = {.lowest = ears->lowest, .highest = ears->highest},
                                  asking = claimed;
        bool many = ears->count > FILTER_ADDRESSES_MAX;

        claimed.count = many && ears->active_count > 0 ? ears->count : 0;
        asking.count = many && ears->listen_all_count > 0 ? ears->count : 0;
        for (size_t i = 0; !many && i < BUCKET_COUNT; i++)
                for (const struct neighbor_subscription *e = ears->bucket[i]; e; e = e->next) {
                        if (e->mode != NEIGHBOR_LISTEN_NONE)
                                claimed.key[claimed.count++] = socket_filter_address_key(&e->ip);
                        if (e->mode == NEIGHBOR_LISTEN_ALL)
                                asking.key[asking.count++] = socket_filter_address_key(&e->ip);
                }
        (void)socket_filter_attach(ears->fd, ears->family, &claimed, &asking);
}

static bool subscription_matches(const struct neighbor_subscription *e, const struct neighbor_packet *said)
{
        if (e->mode == NEIGHBOR_LISTEN_ALL)
                return ip_equal(&said->subject, &e->ip) || ip_equal(&said->to, &e->ip);
        return e->mode == NEIGHBOR_LISTEN_CLAIMS && ip_equal(&said->subject, &e->ip);
}

static void dispatch_to_bucket(struct neighbor_listener *ears, struct neighbor_subscription *first,
                               const struct neighbor_packet *said)
{
        for (struct neighbor_subscription *e = first; e; e = ears->cursor) {
                ears->cursor = e->next;
                if (subscription_matches(e, said))
                        e->on_packet(e->user, said);
        }
}

static void dispatch_packet(struct neighbor_listener *ears, const struct neighbor_packet *said)
{
        struct neighbor_subscription **of = hash_bucket(ears, &said->subject),
                                     **to = hash_bucket(ears, &said->to);

        dispatch_to_bucket(ears, *of, said);
        if (to != of)
                dispatch_to_bucket(ears, *to, said);
}

static void receive_packets(struct neighbor_listener *ears, int most)
{
        struct neighbor_packet said;

        if (ears->dispatching)
                return;
        ears->dispatching = true;
        for (int i = 0; i < most && ears->fd != -1; i++) {
                int r = neighbor_socket_receive(ears->fd, ears->family, &said);
                if (r == -EAGAIN)
                        break;
                if (r == 1)
                        dispatch_packet(ears, &said);
        }
        ears->dispatching = false;
}

void neighbor_listener_drain(struct neighbor_listener *ears)
{
        receive_packets(ears, DRAIN_PACKETS_MAX);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
        receive_packets(poll->data, PACKETS_PER_ITERATION);
        /* Keep polling after a socket error. The error means that the interface went down, which netlink/monitor.c
         * reports. */
        poll_restart_after_error(poll, status, UV_READABLE, on_readable);
}

static void close_listener(struct neighbor_listener *ears)
{
        struct neighbor_listener **at = ears->all;

        while (*at != ears)
                at = &(*at)->next;
        *at = ears->next;
        uv_poll_stop(&ears->poll);
        close(ears->fd);
        ears->fd = -1;
        while (ears->multicast_fd_count > 0)
                close(ears->multicast_fd[--ears->multicast_fd_count]);
        uv_close((uv_handle_t *)&ears->poll, loop_free_data);
}

static int open_listener(uv_loop_t *loop, struct neighbor_listener **all, unsigned ifindex,
                         sa_family_t family)
{
        struct neighbor_listener *ears = calloc(1, sizeof(*ears));

        if (!ears)
                return -ENOMEM;
        *ears = (struct neighbor_listener){
                .next = *all, .all = all, .ifindex = ifindex, .family = family, .lowest = UINT32_MAX};
        ears->fd = neighbor_socket_open(family, ifindex);
        int r = ears->fd < 0 ? ears->fd : uv_poll_init(loop, &ears->poll, ears->fd);
        if (r < 0) {
                if (ears->fd >= 0)
                        close(ears->fd);
                free(ears);
                return r;
        }
        ears->poll.data = ears;
        *all = ears;
        r = uv_poll_start(&ears->poll, UV_READABLE, on_readable);
        if (r < 0)
                close_listener(ears);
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
                                struct neighbor_subscription *e)
{
        struct neighbor_listener *ears = find_listener(*all, ifindex, e->ip.family);
        uint32_t ip = socket_filter_address_key(&e->ip);

        if (!ears) {
                int r = open_listener(loop, all, ifindex, e->ip.family);
                if (r < 0)
                        return r;
                ears = *all;
        }
        bool wider = ip < ears->lowest || ip > ears->highest;
        ears->lowest = ip < ears->lowest ? ip : ears->lowest;
        ears->highest = ip > ears->highest ? ip : ears->highest;
        e->listener = ears;
        e->mode = NEIGHBOR_LISTEN_NONE;
        e->multicast_fd = -1;
        e->next = *hash_bucket(ears, &e->ip);
        *hash_bucket(ears, &e->ip) = e;
        ears->count++;
        if (ears->count == FILTER_ADDRESSES_MAX + 1 ||
            (ears->count > FILTER_ADDRESSES_MAX && wider && ears->active_count > 0))
                update_socket_filter(ears);
        return 0;
}

static bool set_multicast_membership(const struct neighbor_subscription *e, int fd, int option)
{
        struct ip group = ndp_solicited_node(&e->ip);
        struct ipv6_mreq request = {.ipv6mr_interface = e->listener->ifindex};

        memcpy(&request.ipv6mr_multiaddr, group.bytes, sizeof(request.ipv6mr_multiaddr));
        return setsockopt(fd, IPPROTO_IPV6, option, &request, sizeof(request)) == 0;
}

/* A failure to join the group is ignored. A host that already has the address sends its reply to all nodes,
 * so that reply still arrives. Only a simultaneous probe by another host would be missed. */
void neighbor_listener_join_multicast(struct neighbor_subscription *e, bool early)
{
        struct neighbor_listener *ears = e->listener;

        if (early && ears->joined >= EARLY_PROBE_MEMBERSHIPS_MAX)
                return;
        for (size_t i = 0; e->multicast_fd == -1 && i < MULTICAST_SOCKETS_MAX; i++) {
                if (i == ears->multicast_fd_count) {
                        ears->multicast_fd[i] = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
                        if (ears->multicast_fd[i] == -1)
                                return;
                        ears->multicast_fd_count++;
                }
                if (set_multicast_membership(e, ears->multicast_fd[i], IPV6_JOIN_GROUP)) {
                        e->multicast_fd = ears->multicast_fd[i];
                        ears->joined++;
                }
        }
}

void neighbor_listener_set_mode(struct neighbor_subscription *e, enum neighbor_listen_mode attention)
{
        struct neighbor_listener *ears = e->listener;
        bool any = ears->active_count > 0, all = ears->listen_all_count > 0;

        if (e->mode == attention)
                return;
        if (e->multicast_fd != -1) {
                set_multicast_membership(e, e->multicast_fd, IPV6_LEAVE_GROUP);
                ears->joined--;
                e->multicast_fd = -1;
        }
        ears->active_count -= e->mode != NEIGHBOR_LISTEN_NONE;
        ears->listen_all_count -= e->mode == NEIGHBOR_LISTEN_ALL;
        e->mode = attention;
        ears->active_count += attention != NEIGHBOR_LISTEN_NONE;
        ears->listen_all_count += attention == NEIGHBOR_LISTEN_ALL;
        if (ears->count <= FILTER_ADDRESSES_MAX || any != (ears->active_count > 0) ||
            all != (ears->listen_all_count > 0))
                update_socket_filter(ears);
}

void neighbor_listener_unsubscribe(struct neighbor_subscription *e)
{
        struct neighbor_listener *ears = e->listener;
        struct neighbor_subscription **at = hash_bucket(ears, &e->ip);

        neighbor_listener_set_mode(e, NEIGHBOR_LISTEN_NONE);
        while (*at != e)
                at = &(*at)->next;
        *at = e->next;
        if (ears->cursor == e)
                ears->cursor = e->next;
        ears->count--;
        if (ears->count == 0)
                close_listener(ears);
        else if (ears->count == FILTER_ADDRESSES_MAX)
                update_socket_filter(ears);
}
