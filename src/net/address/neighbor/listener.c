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
#define PACKETS_PER_TURN 256
/* The packet limit for ears_hear(). It covers the socket buffer, which holds the replies for thousands of
 * addresses. */
#define PACKETS_MOST 8192
/* The number of sockets that hold multicast group memberships. Addresses that end in the same three bytes
 * share a solicited-node group, and a socket can join a group only once, so each such address needs a
 * different socket. */
#define ASKERS_SOCKETS 4
/* The maximum number of multicast groups that early probes may join. Many memberships would slow down adding
 * the addresses, because Linux then compares every group with every group that was left in the last few
 * seconds. */
#define ASKERS_EARLY 32
#define BUCKET_BITS  8
#define BUCKETS      (1U << BUCKET_BITS)

struct ears {
        struct ears *next, **all;
        uv_poll_t poll;
        int fd;
        unsigned ifindex;
        sa_family_t family;
        int askers[ASKERS_SOCKETS]; /* These sockets only hold group memberships, and receive nothing. */
        size_t askers_count, joined;
        struct ear *bucket[BUCKETS]; /* Hashed by address, because a packet concerns at most two addresses. */
        /* While a packet is being dispatched, the subscription whose turn is next. ears_leave() advances this
         * pointer if it removes that subscription. */
        struct ear *cursor;
        bool telling;
        size_t count;
        size_t attentive, asking; /* How many subscriptions are not WIRE_DEAF, and how many are WIRE_ALL. */
        uint32_t lowest, highest; /* The range of filter_number() over all addresses ever subscribed. */
};

/* Returns the hash bucket of an address. Fibonacci hashing (Knuth 6.4) spreads consecutive addresses well. */
static struct ear **bucket_of(struct ears *ears, const struct ip *ip)
{
        return &ears->bucket[filter_number(ip) * 2654435769U >> (32 - BUCKET_BITS)];
}

/* Updates the socket filter. Errors are ignored: a filter that is too narrow only loses a verification, and
 * one that is too wide only causes extra wakeups. */
static void tune(const struct ears *ears)
{
        struct filter_set claimed = {.lowest = ears->lowest, .highest = ears->highest}, asking = claimed;
        bool many = ears->count > FILTER_MOST;

        claimed.count = many && ears->attentive > 0 ? ears->count : 0;
        asking.count = many && ears->asking > 0 ? ears->count : 0;
        for (size_t i = 0; !many && i < BUCKETS; i++)
                for (const struct ear *e = ears->bucket[i]; e; e = e->next) {
                        if (e->attention != WIRE_DEAF)
                                claimed.one[claimed.count++] = filter_number(&e->ip);
                        if (e->attention == WIRE_ALL)
                                asking.one[asking.count++] = filter_number(&e->ip);
                }
        (void)filter_attach(ears->fd, ears->family, &claimed, &asking);
}

static bool concerns(const struct ear *e, const struct said *said)
{
        if (e->attention == WIRE_ALL)
                return ip_equal(&said->of, &e->ip) || ip_equal(&said->to, &e->ip);
        return e->attention == WIRE_CLAIMS && ip_equal(&said->of, &e->ip);
}

static void tell_those(struct ears *ears, struct ear *first, const struct said *said)
{
        for (struct ear *e = first; e; e = ears->cursor) {
                ears->cursor = e->next;
                if (concerns(e, said))
                        e->on_said(e->user, said);
        }
}

static void tell(struct ears *ears, const struct said *said)
{
        struct ear **of = bucket_of(ears, &said->of), **to = bucket_of(ears, &said->to);

        tell_those(ears, *of, said);
        if (to != of)
                tell_those(ears, *to, said);
}

static void hear(struct ears *ears, int most)
{
        struct said said;

        if (ears->telling)
                return;
        ears->telling = true;
        for (int i = 0; i < most && ears->fd != -1; i++) {
                int r = said_receive(ears->fd, ears->family, &said);
                if (r == -EAGAIN)
                        break;
                if (r == 1)
                        tell(ears, &said);
        }
        ears->telling = false;
}

void ears_hear(struct ears *ears)
{
        hear(ears, PACKETS_MOST);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
        hear(poll->data, PACKETS_PER_TURN);
        /* Keep polling after a socket error. The error means that the interface went down, which netlink/monitor.c
         * reports. */
        poll_go_on(poll, status, UV_READABLE, on_readable);
}

static void close_ears(struct ears *ears)
{
        struct ears **at = ears->all;

        while (*at != ears)
                at = &(*at)->next;
        *at = ears->next;
        uv_poll_stop(&ears->poll);
        close(ears->fd);
        ears->fd = -1;
        while (ears->askers_count > 0)
                close(ears->askers[--ears->askers_count]);
        uv_close((uv_handle_t *)&ears->poll, loop_free_data);
}

static int open_ears(uv_loop_t *loop, struct ears **all, unsigned ifindex, sa_family_t family)
{
        struct ears *ears = calloc(1, sizeof(*ears));

        if (!ears)
                return -ENOMEM;
        *ears = (struct ears){
                .next = *all, .all = all, .ifindex = ifindex, .family = family, .lowest = UINT32_MAX};
        ears->fd = said_open(family, ifindex);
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
                close_ears(ears);
        return r;
}

static struct ears *find(struct ears *all, unsigned ifindex, sa_family_t family)
{
        while (all && (all->ifindex != ifindex || all->family != family))
                all = all->next;
        return all;
}

int ears_join(uv_loop_t *loop, struct ears **all, unsigned ifindex, struct ear *e)
{
        struct ears *ears = find(*all, ifindex, e->ip.family);
        uint32_t ip = filter_number(&e->ip);

        if (!ears) {
                int r = open_ears(loop, all, ifindex, e->ip.family);
                if (r < 0)
                        return r;
                ears = *all;
        }
        bool wider = ip < ears->lowest || ip > ears->highest;
        ears->lowest = ip < ears->lowest ? ip : ears->lowest;
        ears->highest = ip > ears->highest ? ip : ears->highest;
        e->ears = ears;
        e->attention = WIRE_DEAF;
        e->askers = -1;
        e->next = *bucket_of(ears, &e->ip);
        *bucket_of(ears, &e->ip) = e;
        ears->count++;
        if (ears->count == FILTER_MOST + 1 || (ears->count > FILTER_MOST && wider && ears->attentive > 0))
                tune(ears);
        return 0;
}

static bool be_among_askers(const struct ear *e, int fd, int option)
{
        struct ip group = ndp_solicited_node(&e->ip);
        struct ipv6_mreq request = {.ipv6mr_interface = e->ears->ifindex};

        memcpy(&request.ipv6mr_multiaddr, group.bytes, sizeof(request.ipv6mr_multiaddr));
        return setsockopt(fd, IPPROTO_IPV6, option, &request, sizeof(request)) == 0;
}

/* A failure to join the group is ignored. A host that already has the address sends its reply to all nodes,
 * so that reply still arrives. Only a simultaneous probe by another host would be missed. */
void ears_join_askers(struct ear *e, bool early)
{
        struct ears *ears = e->ears;

        if (early && ears->joined >= ASKERS_EARLY)
                return;
        for (size_t i = 0; e->askers == -1 && i < ASKERS_SOCKETS; i++) {
                if (i == ears->askers_count) {
                        ears->askers[i] = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
                        if (ears->askers[i] == -1)
                                return;
                        ears->askers_count++;
                }
                if (be_among_askers(e, ears->askers[i], IPV6_JOIN_GROUP)) {
                        e->askers = ears->askers[i];
                        ears->joined++;
                }
        }
}

void ears_listen(struct ear *e, enum wire_attention attention)
{
        struct ears *ears = e->ears;
        bool any = ears->attentive > 0, all = ears->asking > 0;

        if (e->attention == attention)
                return;
        if (e->askers != -1) {
                be_among_askers(e, e->askers, IPV6_LEAVE_GROUP);
                ears->joined--;
                e->askers = -1;
        }
        ears->attentive -= e->attention != WIRE_DEAF;
        ears->asking -= e->attention == WIRE_ALL;
        e->attention = attention;
        ears->attentive += attention != WIRE_DEAF;
        ears->asking += attention == WIRE_ALL;
        if (ears->count <= FILTER_MOST || any != (ears->attentive > 0) || all != (ears->asking > 0))
                tune(ears);
}

void ears_leave(struct ear *e)
{
        struct ears *ears = e->ears;
        struct ear **at = bucket_of(ears, &e->ip);

        ears_listen(e, WIRE_DEAF);
        while (*at != e)
                at = &(*at)->next;
        *at = e->next;
        if (ears->cursor == e)
                ears->cursor = e->next;
        ears->count--;
        if (ears->count == 0)
                close_ears(ears);
        else if (ears->count == FILTER_MOST)
                tune(ears);
}
