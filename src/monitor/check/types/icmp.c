/* The `icmp` check type of haven-checker. All checks send their echo requests through one socket per address
 * family.
 *
 * The requests of one event loop iteration are sent as a batch, and replies are read in batches, so that tens
 * of thousands of pings per second need few system calls. A reply counts only if it comes from the target
 * address and carries the probe's random secret. Late replies and replies to other programs are therefore
 * ignored. */
#include "base/duration.h"
#include "base/handle.h"
#include "base/poll.h"
#include "base/net/vrf.h"
#include "monitor/check/icmp_socket.h"
#include "monitor/check/probe.h"

#include <assert.h>
#include <errno.h>
#include <linux/icmp.h>
#include <netinet/icmp6.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#define BATCH 64
/* Maximum number of batches that are read in one event loop iteration, so that other checks are not
 * starved. */
#define BATCHES_MAX 16
#define HEARD_SIZE  128  /* Buffer for a reply: an IP header of up to 60 bytes, and struct echo. */
#define DATA_MAX    8192 /* The largest `size` setting of a check. */
#define PACKETS_MAX 20

/* The ICMP echo header and the start of the payload. The rest of the payload is zeros. The kernel computes
 * the checksum for ICMPv6. */
struct echo {
        uint8_t type;
        uint8_t code;
        uint16_t checksum;
        uint16_t id;
        uint16_t sequence;
        uint32_t slot;
        uint32_t number; /* Index of the packet within the probe. */
        uint64_t secret;
};
#define TOKEN_SIZE 16
_Static_assert(sizeof(struct echo) == 8 + TOKEN_SIZE, "as it is on the wire");

struct icmp_room;
struct probe;

/* Maps the `slot` number in a reply to its probe. */
struct slot {
        struct probe *probe; /* NULL if the slot is free. */
};

struct probe {
        struct icmp_room *icmp;
        const struct config_check *check;
        uint32_t slot;
        uint64_t secret;
        int sent; /* Number of requests sent. */
        int back;
        uint32_t back_bits; /* One bit per answered request, because a reply can be duplicated. */
        span rtt_sum;
        instant sent_at[PACKETS_MAX];
        struct loop_timer *pace; /* Spaces the packets apart. NULL if there is only one packet. */
        bool queued;
        struct probe *next;
        probe_done_fn *on_done;
        void *user;
};

/* The ICMP socket of one address family. */
struct door {
        uv_poll_t poll;
        struct icmp_room *icmp;
        int fd; /* The socket, or a negative errno. */
        int family;
        bool raw;
        bool full;                   /* The socket's send buffer is full. */
        struct probe *first, **last; /* Queue of probes that have a packet to send. */
};

/* The state that all icmp checks share. */
struct icmp_room {
        struct door v4, v6;
        uv_prepare_t flush;
        int handles; /* Open libuv handles. The struct is freed with the last one. */
        uint16_t id;
        struct slot *slot;
        uint32_t slot_count;
        uint32_t *free_slot;
        uint32_t free_count;
        uint64_t secrets[64];
        size_t secrets_left;
};

static struct door *door_of(struct icmp_room *icmp, int family)
{
        return family == AF_INET6 ? &icmp->v6 : &icmp->v4;
}

static int take_slot(struct icmp_room *icmp, struct probe *p)
{
        if (icmp->free_count == 0) {
                uint32_t count = icmp->slot_count == 0 ? 64 : icmp->slot_count * 2;
                struct slot *slot = reallocarray(icmp->slot, count, sizeof(*slot));
                uint32_t *list;

                if (slot == NULL)
                        return -ENOMEM;
                icmp->slot = slot;
                list = reallocarray(icmp->free_slot, count, sizeof(*list));
                if (list == NULL)
                        return -ENOMEM;
                icmp->free_slot = list;
                while (icmp->slot_count < count) {
                        icmp->slot[icmp->slot_count].probe = NULL;
                        icmp->free_slot[icmp->free_count++] = icmp->slot_count++;
                }
        }
        p->slot = icmp->free_slot[--icmp->free_count];
        icmp->slot[p->slot].probe = p;
        return 0;
}

static int take_secret(struct icmp_room *icmp, uint64_t *ret_secret)
{
        if (icmp->secrets_left == 0) {
                if (getrandom(icmp->secrets, sizeof(icmp->secrets), GRND_NONBLOCK) != sizeof(icmp->secrets))
                        return -EAGAIN;
                icmp->secrets_left = sizeof(icmp->secrets) / sizeof(icmp->secrets[0]);
        }
        *ret_secret = icmp->secrets[--icmp->secrets_left];
        return 0;
}

static void unqueue(struct probe *p)
{
        struct door *door = door_of(p->icmp, p->check->ip.family);
        struct probe **at = &door->first;

        while (*at != p)
                at = &(*at)->next;
        *at = p->next;
        if (door->last == &p->next)
                door->last = at;
        p->queued = false;
}

static void probe_free(struct probe *p)
{
        if (p->queued)
                unqueue(p);
        loop_timer_free(p->pace);
        p->icmp->slot[p->slot].probe = NULL;
        p->icmp->free_slot[p->icmp->free_count++] = p->slot;
        free(p);
}

static void judge(const struct probe *p, struct ending *e)
{
        const struct check_icmp *want = &p->check->icmp;
        int lost = want->packets - p->back;
        span mean = p->back == 0 ? SPAN_ZERO : span_us(p->rtt_sum.us / p->back);
        char is[DURATION_TEXT], most[DURATION_TEXT];

        if (p->back == 0) {
                e->reason = REASON_SILENT;
                return;
        }
        e->reason = REASON_WORKS;
        if (lost * 100 > want->loss_max * want->packets) {
                e->reason = REASON_LIMIT;
                ending_say(e, "%d of %d packets lost, but the limit is %d%%", lost, want->packets,
                           want->loss_max);
        } else if (want->rtt_max.us > 0 && mean.us > want->rtt_max.us) {
                e->reason = REASON_LIMIT;
                ending_say(e, "mean round trip time is %s, but the limit is %s", duration_readable(mean, is),
                           duration_readable(want->rtt_max, most));
        } else if (want->packets > 1) {
                ending_say(e, "mean round trip %s, %d of %d packets lost", duration_readable(mean, is), lost,
                           want->packets);
        }
}

static void probe_over(struct probe *p, const struct ending *e)
{
        probe_done_fn *on_done = p->on_done;
        void *user = p->user;

        probe_free(p);
        on_done(user, e);
}

static void on_flush(uv_prepare_t *prepare);

static void queue(struct probe *p)
{
        struct door *door = door_of(p->icmp, p->check->ip.family);

        p->next = NULL;
        p->queued = true;
        *door->last = p;
        door->last = &p->next;
        uv_prepare_start(&p->icmp->flush, on_flush);
}

static void on_pace(void *user)
{
        struct probe *p = user;

        if (!p->queued)
                queue(p);
}

/* --- Sending --- */

struct outgoing {
        struct mmsghdr header[BATCH];
        struct iovec part[BATCH][2];
        struct echo echo[BATCH];
        struct sockaddr_storage to[BATCH];
        union {
                struct cmsghdr align;
                char bytes[CMSG_SPACE(sizeof(struct in6_pktinfo))];
        } control[BATCH];
};

/* Sets the source address of a packet with IP_PKTINFO or IPV6_PKTINFO (RFC 3542). */
static void set_source(struct msghdr *m, void *bytes, const struct ip *source)
{
        struct in_pktinfo v4 = {.ipi_ifindex = (int)vrf_of(source)};
        struct in6_pktinfo v6 = {.ipi6_ifindex = (unsigned)v4.ipi_ifindex};
        bool six = source->family == AF_INET6;
        struct cmsghdr *c;

        m->msg_control = bytes;
        m->msg_controllen = CMSG_SPACE(six ? sizeof(v6) : sizeof(v4));
        c = CMSG_FIRSTHDR(m);
        c->cmsg_level = six ? IPPROTO_IPV6 : IPPROTO_IP;
        c->cmsg_type = six ? IPV6_PKTINFO : IP_PKTINFO;
        c->cmsg_len = CMSG_LEN(six ? sizeof(v6) : sizeof(v4));
        memcpy(&v4.ipi_spec_dst, source->bytes, sizeof(v4.ipi_spec_dst));
        memcpy(&v6.ipi6_addr, source->bytes, sizeof(v6.ipi6_addr));
        memcpy(CMSG_DATA(c), six ? (void *)&v6 : (void *)&v4, six ? sizeof(v6) : sizeof(v4));
}

static void write_packet(struct outgoing *o, int i, const struct probe *p)
{
        static char zeros[DATA_MAX];
        bool six = p->check->ip.family == AF_INET6;
        struct msghdr *m = &o->header[i].msg_hdr;

        o->echo[i] = (struct echo){.type = six ? ICMP6_ECHO_REQUEST : ICMP_ECHO,
                                   .id = p->icmp->id,
                                   .sequence = htons((uint16_t)p->sent),
                                   .slot = p->slot,
                                   .number = (uint32_t)p->sent,
                                   .secret = p->secret};
        if (!six)
                o->echo[i].checksum = icmp_checksum(&o->echo[i], sizeof(o->echo[i]));
        o->part[i][0] = (struct iovec){&o->echo[i], sizeof(o->echo[i])};
        o->part[i][1] = (struct iovec){zeros, (size_t)p->check->icmp.size - TOKEN_SIZE};
        *m = (struct msghdr){.msg_iov = o->part[i], .msg_iovlen = 2, .msg_name = &o->to[i]};
        m->msg_namelen = ip_to_sockaddr(&p->check->ip, 0, &o->to[i]);
        if (p->check->source.family == p->check->ip.family)
                set_source(m, o->control[i].bytes, &p->check->source);
}

/* Removes the first probe from the send queue and returns it. */
static struct probe *take_head(struct door *door)
{
        struct probe *p = door->first;

        assert(p != NULL);
        door->first = p->next;
        if (door->first == NULL)
                door->last = &door->first;
        p->queued = false;
        return p;
}

static void head_sent(struct door *door, instant now)
{
        struct probe *p = take_head(door);

        p->sent_at[p->sent++] = now;
        if (p->sent == p->check->icmp.packets && p->pace != NULL)
                loop_timer_clear(p->pace);
}

static void head_failed(struct door *door, int error)
{
        struct ending e = {.reason = reason_from_errno(error, false), .detail = error};

        probe_over(take_head(door), &e);
}

/* Sends one batch from the queue. Returns false if the socket's buffer is full. */
static bool send_batch(struct door *door)
{
        static struct outgoing o;
        instant now = instant_now();
        int count = 0, sent;

        for (struct probe *p = door->first; p != NULL && count < BATCH; p = p->next)
                write_packet(&o, count++, p);
        sent = sendmmsg(door->fd, o.header, (unsigned)count, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent == -1 && (errno == EAGAIN || errno == ENOBUFS))
                return false;
        if (sent == -1) {
                /* The error concerns only the first packet; the others are retried. */
                head_failed(door, errno);
                return true;
        }
        while (sent-- > 0)
                head_sent(door, now);
        return true;
}

static void on_socket(uv_poll_t *poll, int status, int events);

static void door_flush(struct door *door)
{
        while (door->first != NULL && !door->full)
                if (!send_batch(door)) {
                        door->full = true;
                        uv_poll_start(&door->poll, UV_READABLE | UV_WRITABLE, on_socket);
                }
}

static void on_flush(uv_prepare_t *prepare)
{
        struct icmp_room *icmp = prepare->data;

        uv_prepare_stop(prepare);
        door_flush(&icmp->v4);
        door_flush(&icmp->v6);
}

/* --- Receiving --- */

static void take_echo(struct icmp_room *icmp, const struct echo *echo, const struct ip *from, instant now)
{
        struct probe *p = echo->slot < icmp->slot_count ? icmp->slot[echo->slot].probe : NULL;
        struct ending e = {0};

        if (p == NULL || p->secret != echo->secret || echo->number >= (uint32_t)p->sent ||
            !ip_equal(from, &p->check->ip) || (p->back_bits >> echo->number & 1) != 0)
                return;
        p->back_bits |= 1U << echo->number;
        p->back++;
        p->rtt_sum = span_add(p->rtt_sum, span_between(p->sent_at[echo->number], now));
        if (p->back < p->check->icmp.packets)
                return;
        judge(p, &e);
        probe_over(p, &e);
}

/* Extracts the echo reply from a packet. Returns false if the packet is not one. */
static bool find_echo(const struct door *door, const uint8_t *bytes, size_t n, struct echo *ret_echo)
{
        uint8_t wanted = door->family == AF_INET6 ? ICMP6_ECHO_REPLY : ICMP_ECHOREPLY;
        size_t skip = 0;

        if (door->raw && door->family == AF_INET)
                /* IPv4 header length in 32-bit words (RFC 791). */
                skip = n > 0 ? (size_t)(bytes[0] & 0x0f) * 4 : 0;
        if (n < skip + sizeof(*ret_echo))
                return false;
        memcpy(ret_echo, bytes + skip, sizeof(*ret_echo));
        return ret_echo->type == wanted && ret_echo->code == 0;
}

/* Receives one batch of replies. Returns false if there are no more. */
static bool hear_batch(struct door *door)
{
        static struct mmsghdr header[BATCH];
        static struct iovec part[BATCH];
        static uint8_t bytes[BATCH][HEARD_SIZE];
        static struct sockaddr_storage from[BATCH];
        struct echo echo;
        instant now;
        struct ip ip;
        int count;

        for (int i = 0; i < BATCH; i++) {
                part[i] = (struct iovec){bytes[i], HEARD_SIZE};
                header[i].msg_hdr = (struct msghdr){.msg_iov = &part[i],
                                                    .msg_iovlen = 1,
                                                    .msg_name = &from[i],
                                                    .msg_namelen = sizeof(from[i])};
        }
        count = recvmmsg(door->fd, header, BATCH, MSG_DONTWAIT, NULL);
        if (count == -1)
                /* EAGAIN means that nothing is left. Any other errno is an ICMP error that was pending on the
                 * socket. The call has cleared that error, and replies may still be waiting. */
                return errno != EAGAIN;
        now = instant_now();
        for (int i = 0; i < count; i++) {
                ip_from_sockaddr((struct sockaddr *)&from[i], &ip);
                if (find_echo(door, bytes[i], header[i].msg_len, &echo))
                        take_echo(door->icmp, &echo, &ip, now);
        }
        return count == BATCH;
}

static void on_socket(uv_poll_t *poll, int status, int events)
{
        struct door *door = poll->data;

        poll_go_on(poll, status, UV_READABLE, on_socket);
        if ((events & UV_WRITABLE) != 0 && door->full) {
                door->full = false;
                uv_poll_start(poll, UV_READABLE, on_socket);
                door_flush(door);
        }
        for (int i = 0; i < BATCHES_MAX && hear_batch(door); i++)
                ;
}

/* --- The probe_kind interface --- */

static int begin(void *shared, const struct probe_house *house, const struct config_check *check,
                 probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct icmp_room *icmp = shared;
        struct probe *p;
        int r = door_of(icmp, check->ip.family)->fd;

        if (r < 0)
                return r;
        p = calloc(1, sizeof(*p));
        if (p == NULL)
                return -ENOMEM;
        p->icmp = icmp;
        p->check = check;
        p->on_done = on_done;
        p->user = user;
        r = take_secret(icmp, &p->secret);
        if (r == 0)
                r = take_slot(icmp, p);
        if (r != 0) {
                free(p);
                return r;
        }
        if (check->icmp.packets > 1) {
                /* Send all packets in the first half of the timeout, which leaves the second half for the
                 * replies. */
                int64_t pace = span_to_ms(check->timeout) / (2 * check->icmp.packets) + 1;

                p->pace = loop_timer_new(house->loop, on_pace, p);
                if (p->pace == NULL) {
                        probe_free(p);
                        return -ENOMEM;
                }
                loop_timer_start(p->pace, span_ms(pace), span_ms(pace));
        }
        queue(p);
        *ret_probe = p;
        return 0;
}

static void cut(struct probe *p, struct ending *ret_ending)
{
        judge(p, ret_ending);
        probe_free(p);
}

static void on_closed(uv_handle_t *handle)
{
        struct icmp_room *icmp = ((struct door *)handle->data)->icmp;

        if (--icmp->handles > 0)
                return;
        free(icmp->slot);
        free(icmp->free_slot);
        free(icmp);
}

static void on_flush_closed(uv_handle_t *handle)
{
        struct icmp_room *icmp = handle->data;

        handle->data = &icmp->v4;
        on_closed(handle);
}

static void door_open(struct icmp_room *icmp, uv_loop_t *loop, int fd, int family, struct door *door)
{
        door->icmp = icmp;
        door->family = family;
        door->last = &door->first;
        door->fd = fd;
        if (fd < 0)
                return;
        door->raw = icmp_socket_is_raw(fd);
        int r = uv_poll_init(loop, &door->poll, fd);
        if (r != 0) {
                door->fd = r;
                return;
        }
        door->poll.data = door;
        icmp->handles++;
        uv_poll_start(&door->poll, UV_READABLE, on_socket);
}

static int open_icmp(const struct probe_house *house, void **ret_shared)
{
        struct icmp_room *icmp = calloc(1, sizeof(*icmp));

        if (icmp == NULL)
                return -ENOMEM;
        if (getrandom(&icmp->id, sizeof(icmp->id), GRND_NONBLOCK) != sizeof(icmp->id)) {
                free(icmp);
                return -EAGAIN;
        }
        uv_prepare_init(house->loop, &icmp->flush);
        icmp->flush.data = icmp;
        icmp->handles = 1;
        door_open(icmp, house->loop, house->icmp4, AF_INET, &icmp->v4);
        door_open(icmp, house->loop, house->icmp6, AF_INET6, &icmp->v6);
        *ret_shared = icmp;
        return 0;
}

static void door_close(struct door *door)
{
        if (door->fd < 0)
                return;
        uv_poll_stop(&door->poll);
        close(door->fd);
        uv_close((uv_handle_t *)&door->poll, on_closed);
}

static void close_icmp(void *shared)
{
        struct icmp_room *icmp = shared;

        door_close(&icmp->v4);
        door_close(&icmp->v6);
        uv_close((uv_handle_t *)&icmp->flush, on_flush_closed);
}

const struct probe_kind probe_icmp = {.open = open_icmp, .close = close_icmp, .begin = begin, .cut = cut};
