#include "takeover/ears.h"

#include "base/poll.h"
#include "takeover/filter.h"

#include <errno.h>
#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PACKET_ROOM 64
/* So many packets are looked at in one turn; a storm waits for the next, behind everybody else. */
#define PACKETS_PER_TURN 256
/* Whoever wants all has what the buffer holds, which is the answers for thousands of addresses. */
#define PACKETS_MOST 8192
#define BUFFER       (4 << 20)
#define BUCKET_BITS  8
#define BUCKETS      (1U << BUCKET_BITS)

struct ears {
        struct ears *next, **all;
        uv_poll_t poll;
        int fd;
        unsigned ifindex;
        struct ear *bucket[BUCKETS]; /* by address: a packet concerns two of a thousand at most */
        struct ear *cursor;          /* the next to be told */
        bool telling;
        size_t count;
        size_t attentive, asking; /* of them: not deaf, and with WIRE_ALL */
        uint32_t lowest, highest; /* of the addresses that there have been */
};

static uint32_t number(const struct ip *ip)
{
        return (uint32_t)ip->bytes[0] << 24 | (uint32_t)ip->bytes[1] << 16 | (uint32_t)ip->bytes[2] << 8 |
               ip->bytes[3];
}

/* Fibonacci hashing (Knuth 6.4): neighbouring addresses lie far apart. */
static struct ear **bucket_of(struct ears *ears, const struct ip *ip)
{
        return &ears->bucket[number(ip) * 2654435769U >> (32 - BUCKET_BITS)];
}

/* A filter too narrow costs a proof, one too wide some wake-ups: neither is worth failing for. */
static void tune(const struct ears *ears)
{
        uint32_t sender[FILTER_ARP_MOST], target[FILTER_ARP_MOST];
        size_t senders = 0, targets = 0;

        if (ears->count > FILTER_ARP_MOST) {
                (void)filter_set_arp_range(ears->fd, ears->lowest, ears->highest, ears->attentive > 0,
                                           ears->asking > 0);
                return;
        }
        for (size_t i = 0; i < BUCKETS; i++)
                for (const struct ear *e = ears->bucket[i]; e; e = e->next) {
                        if (e->attention != WIRE_DEAF)
                                sender[senders++] = number(&e->ip);
                        if (e->attention == WIRE_ALL)
                                target[targets++] = number(&e->ip);
                }
        (void)filter_set_arp(ears->fd, sender, senders, target, targets);
}

static bool concerns(const struct ear *e, const struct arp *arp)
{
        return (e->attention != WIRE_DEAF && ip_equal(&arp->sender_ip, &e->ip)) ||
               (e->attention == WIRE_ALL && ip_equal(&arp->target_ip, &e->ip));
}

static void tell_those(struct ears *ears, struct ear *first, const struct arp *arp, bool to_us)
{
        for (struct ear *e = first; e; e = ears->cursor) {
                ears->cursor = e->next;
                if (concerns(e, arp))
                        e->on_arp(e->user, arp, to_us);
        }
}

static void tell(struct ears *ears, const struct arp *arp, bool to_us)
{
        struct ear **sender = bucket_of(ears, &arp->sender_ip), **target = bucket_of(ears, &arp->target_ip);

        tell_those(ears, *sender, arp, to_us);
        if (target != sender)
                tell_those(ears, *target, arp, to_us);
}

static void hear(struct ears *ears, int most)
{
        uint8_t packet[PACKET_ROOM];
        struct arp arp;

        if (ears->telling)
                return;
        ears->telling = true;
        for (int i = 0; i < most && ears->fd != -1; i++) {
                struct sockaddr_ll from = {0};
                socklen_t size = sizeof(from);
                ssize_t n = recvfrom(ears->fd, packet, sizeof(packet), 0, (struct sockaddr *)&from, &size);
                if (n == -1 && errno == EAGAIN)
                        break;
                if (n >= 0 && from.sll_pkttype != PACKET_OUTGOING && arp_decode(packet, (size_t)n, &arp) == 0)
                        tell(ears, &arp, from.sll_pkttype == PACKET_HOST);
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
        poll_go_on(poll, status, UV_READABLE, on_readable); /* the interface was down: the watch says so */
}

static void on_closed(uv_handle_t *handle)
{
        free(handle->data);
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
        uv_close((uv_handle_t *)&ears->poll, on_closed);
}

static int open_socket(unsigned ifindex)
{
        struct sockaddr_ll here = {
                .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ARP), .sll_ifindex = (int)ifindex};
        const int room = BUFFER, on = 1;
        int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

        if (fd == -1)
                return -errno;
        setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &room, sizeof(room));
        /* what we say for a thousand addresses would leave the answers no room; hear() passes it by where this is unknown */
        setsockopt(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, &on, sizeof(on));
        int error = filter_set_arp(fd, NULL, 0, NULL, 0);
        if (error == 0 && bind(fd, (struct sockaddr *)&here, sizeof(here)) == -1)
                error = -errno;
        if (error < 0) {
                close(fd);
                return error;
        }
        return fd;
}

static int open_ears(uv_loop_t *loop, struct ears **all, unsigned ifindex)
{
        struct ears *ears = calloc(1, sizeof(*ears));

        if (!ears)
                return -ENOMEM;
        *ears = (struct ears){.next = *all, .all = all, .ifindex = ifindex, .lowest = UINT32_MAX};
        ears->fd = open_socket(ifindex);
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

static struct ears *find(struct ears *all, unsigned ifindex)
{
        while (all && all->ifindex != ifindex)
                all = all->next;
        return all;
}

int ears_join(uv_loop_t *loop, struct ears **all, unsigned ifindex, struct ear *e)
{
        struct ears *ears = find(*all, ifindex);
        uint32_t ip = number(&e->ip);

        if (!ears) {
                int r = open_ears(loop, all, ifindex);
                if (r < 0)
                        return r;
                ears = *all;
        }
        bool wider = ip < ears->lowest || ip > ears->highest;
        ears->lowest = ip < ears->lowest ? ip : ears->lowest;
        ears->highest = ip > ears->highest ? ip : ears->highest;
        e->ears = ears;
        e->attention = WIRE_DEAF;
        e->next = *bucket_of(ears, &e->ip);
        *bucket_of(ears, &e->ip) = e;
        ears->count++;
        if (ears->count == FILTER_ARP_MOST + 1 ||
            (ears->count > FILTER_ARP_MOST && wider && ears->attentive > 0))
                tune(ears);
        return 0;
}

void ears_listen(struct ear *e, enum wire_attention attention)
{
        struct ears *ears = e->ears;
        bool any = ears->attentive > 0, all = ears->asking > 0;

        if (e->attention == attention)
                return;
        ears->attentive -= e->attention != WIRE_DEAF;
        ears->asking -= e->attention == WIRE_ALL;
        e->attention = attention;
        ears->attentive += attention != WIRE_DEAF;
        ears->asking += attention == WIRE_ALL;
        if (ears->count <= FILTER_ARP_MOST || any != (ears->attentive > 0) || all != (ears->asking > 0))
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
        else if (ears->count == FILTER_ARP_MOST)
                tune(ears);
}
