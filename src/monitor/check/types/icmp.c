/* The `icmp` check type of haven-checker. All checks send their echo requests through one socket per address
 * family.
 *
 * The requests of one event loop iteration are sent as a batch, and replies are read in batches, so that tens
 * of thousands of pings per second need few system calls. A reply counts only if it comes from the target
 * address and carries the probe's random secret. Late replies and replies to other programs are therefore
 * ignored. */
#include "base/duration.h"
#include "base/handle.h"
#include "base/net/vrf.h"
#include "base/poll.h"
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

#define BATCH_SIZE 64
/* Maximum number of batches of echo replies that are read in one event loop iteration, so that other checks
 * are not starved. */
#define REPLY_BATCHES_PER_ITERATION 16
/* Buffer for a reply: an IP header of up to 60 bytes, and struct echo_message. */
#define REPLY_BUFFER_SIZE     128
#define PAYLOAD_SIZE_MAX      8192 /* The largest `size` setting of a check. */
#define PACKETS_PER_PROBE_MAX 20

/* The ICMP echo header and the start of the payload. The rest of the payload is zeros. The kernel computes
 * the checksum for ICMPv6. */
struct echo_message {
        uint8_t type;
        uint8_t code;
        uint16_t checksum;
        uint16_t id;
        uint16_t sequence;
        uint32_t slot;
        uint32_t number; /* Index of the packet within the probe. */
        uint64_t secret;
};
#define ECHO_PAYLOAD_HEADER_SIZE 16
static_assert(sizeof(struct echo_message) == 8 + ECHO_PAYLOAD_HEADER_SIZE, "as it is on the wire");

struct probe {
        struct icmp_shared *icmp;
        const struct config_check *check;
        uint32_t slot;
        uint64_t secret;
        int sent; /* Number of requests sent. */
        int received;
        uint32_t received_mask; /* One bit per answered request, because a reply can be duplicated. */
        span rtt_sum;
        instant sent_at[PACKETS_PER_PROBE_MAX];
        /* Sends the probe's echo requests at intervals. NULL if there is only one request. */
        struct loop_timer *send_timer;
        bool queued;
        struct probe *next;
        probe_done_fn *on_done;
        void *user;
};

/* The ICMP socket of one address family. */
struct echo_socket {
        uv_poll_t poll;
        struct icmp_shared *icmp;
        int fd; /* The socket, or a negative errno. */
        int family;
        bool raw;
        bool full;                   /* The socket's send buffer is full. */
        struct probe *first, **last; /* Queue of probes that have a packet to send. */
};

/* The state that all icmp checks share. */
struct icmp_shared {
        struct echo_socket v4, v6;
        uv_prepare_t flush;
        int handles; /* Open libuv handles. The struct is freed with the last one. */
        uint16_t id;
        /* The running probes; a free slot is NULL. Each echo request carries its probe's index in this table, so
         * that the reply can be matched without a search. */
        struct probe **slot;
        uint32_t slot_count;
        uint32_t *free_slot;
        uint32_t free_count;
        uint64_t secrets[64];
        size_t secrets_left;
};

static struct echo_socket *socket_for_family(struct icmp_shared *icmp, int family)
{
        return family == AF_INET6 ? &icmp->v6 : &icmp->v4;
}

static int allocate_slot(struct icmp_shared *icmp, struct probe *p)
{
        if (icmp->free_count == 0) {
                uint32_t count = icmp->slot_count == 0 ? 64 : icmp->slot_count * 2;
                struct probe **slot = reallocarray(icmp->slot, count, sizeof(struct probe *));
                uint32_t *list;

                if (slot == nullptr)
                        return -ENOMEM;
                icmp->slot = slot;
                list = reallocarray(icmp->free_slot, count, sizeof(*list));
                if (list == nullptr)
                        return -ENOMEM;
                icmp->free_slot = list;
                while (icmp->slot_count < count) {
                        icmp->slot[icmp->slot_count] = nullptr;
                        icmp->free_slot[icmp->free_count++] = icmp->slot_count++;
                }
        }
        p->slot = icmp->free_slot[--icmp->free_count];
        icmp->slot[p->slot] = p;
        return 0;
}

static int next_random_secret(struct icmp_shared *icmp, uint64_t *ret_secret)
{
        if (icmp->secrets_left == 0) {
                if (getrandom(icmp->secrets, sizeof(icmp->secrets), GRND_NONBLOCK) != sizeof(icmp->secrets))
                        return -EAGAIN;
                icmp->secrets_left = sizeof(icmp->secrets) / sizeof(icmp->secrets[0]);
        }
        *ret_secret = icmp->secrets[--icmp->secrets_left];
        return 0;
}

static void remove_from_send_queue(struct probe *p)
{
        struct echo_socket *endpoint = socket_for_family(p->icmp, p->check->ip.family);
        struct probe **at = &endpoint->first;

        while (*at != p)
                at = &(*at)->next;
        *at = p->next;
        if (endpoint->last == &p->next)
                endpoint->last = at;
        p->queued = false;
}

static void probe_free(struct probe *p)
{
        if (p->queued)
                remove_from_send_queue(p);
        loop_timer_free(p->send_timer);
        p->icmp->slot[p->slot] = nullptr;
        p->icmp->free_slot[p->icmp->free_count++] = p->slot;
        free(p);
}

static void evaluate_replies(const struct probe *p, struct probe_result *result)
{
        const struct check_icmp *want = &p->check->icmp;
        int lost = want->packets - p->received;
        span mean = p->received == 0 ? SPAN_ZERO : span_us(p->rtt_sum.us / p->received);
        char is[DURATION_TEXT_SIZE], maximum[DURATION_TEXT_SIZE];

        if (p->received == 0) {
                result->reason = REASON_DATAGRAM_TIMEOUT;
                return;
        }
        result->reason = REASON_OK;
        if (lost * 100 > want->loss_max * want->packets) {
                result->reason = REASON_THRESHOLD;
                probe_set_message(result, "%d of %d packets lost, but the limit is %d%%", lost, want->packets,
                                  want->loss_max);
        } else if (want->rtt_max.us > 0 && mean.us > want->rtt_max.us) {
                result->reason = REASON_THRESHOLD;
                probe_set_message(result, "mean round trip time is %s, but the limit is %s",
                                  duration_format(mean, is), duration_format(want->rtt_max, maximum));
        } else if (want->packets > 1) {
                probe_set_message(result, "mean round trip %s, %d of %d packets lost",
                                  duration_format(mean, is), lost, want->packets);
        }
}

static void finish_probe(struct probe *p, const struct probe_result *result)
{
        probe_done_fn *on_done = p->on_done;
        void *user = p->user;

        probe_free(p);
        on_done(user, result);
}

static void on_flush(uv_prepare_t *prepare);

static void add_to_send_queue(struct probe *p)
{
        struct echo_socket *endpoint = socket_for_family(p->icmp, p->check->ip.family);

        p->next = nullptr;
        p->queued = true;
        *endpoint->last = p;
        endpoint->last = &p->next;
        uv_prepare_start(&p->icmp->flush, on_flush);
}

static void on_send_timer(void *user)
{
        struct probe *p = user;

        if (!p->queued)
                add_to_send_queue(p);
}

/* --- Sending --- */

struct packet_batch {
        struct mmsghdr header[BATCH_SIZE];
        struct iovec part[BATCH_SIZE][2];
        struct echo_message echo[BATCH_SIZE];
        struct sockaddr_storage to[BATCH_SIZE];
        union {
                struct cmsghdr align;
                char bytes[CMSG_SPACE(sizeof(struct in6_pktinfo))];
        } control[BATCH_SIZE];
};

/* Sets the source address of a packet with IP_PKTINFO or IPV6_PKTINFO (RFC 3542). */
static void set_source_address(struct msghdr *m, void *bytes, const struct ip *source)
{
        struct in_pktinfo v4 = {.ipi_ifindex = (int)vrf_for_local_address(source)};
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

static void build_echo_request(struct packet_batch *batch, int i, const struct probe *p)
{
        static char zeros[PAYLOAD_SIZE_MAX];
        bool six = p->check->ip.family == AF_INET6;
        struct msghdr *m = &batch->header[i].msg_hdr;

        batch->echo[i] = (struct echo_message){.type = six ? ICMP6_ECHO_REQUEST : ICMP_ECHO,
                                               .id = p->icmp->id,
                                               .sequence = htons((uint16_t)p->sent),
                                               .slot = p->slot,
                                               .number = (uint32_t)p->sent,
                                               .secret = p->secret};
        if (!six)
                batch->echo[i].checksum = icmp_checksum(&batch->echo[i], sizeof(batch->echo[i]));
        batch->part[i][0] = (struct iovec){&batch->echo[i], sizeof(batch->echo[i])};
        batch->part[i][1] = (struct iovec){zeros, (size_t)p->check->icmp.size - ECHO_PAYLOAD_HEADER_SIZE};
        *m = (struct msghdr){.msg_iov = batch->part[i], .msg_iovlen = 2, .msg_name = &batch->to[i]};
        m->msg_namelen = ip_to_sockaddr(&p->check->ip, 0, &batch->to[i]);
        if (p->check->source.family == p->check->ip.family)
                set_source_address(m, batch->control[i].bytes, &p->check->source);
}

static void mark_first_queued_probe_sent(struct echo_socket *endpoint, instant now)
{
        struct probe *p = endpoint->first;

        assert(p != nullptr);
        remove_from_send_queue(p);
        p->sent_at[p->sent++] = now;
        if (p->sent == p->check->icmp.packets && p->send_timer != nullptr)
                loop_timer_cancel(p->send_timer);
}

static void fail_first_queued_probe(struct echo_socket *endpoint, int error)
{
        struct probe_result e = {.reason = reason_from_errno(error, false), .detail = error};

        assert(endpoint->first != nullptr);
        finish_probe(endpoint->first, &e);
}

/* Sends up to BATCH_SIZE queued echo requests. Returns false if the socket's buffer is full. */
static bool send_batch(struct echo_socket *endpoint)
{
        static struct packet_batch o;
        instant now = instant_now();
        int count = 0, sent;

        for (struct probe *p = endpoint->first; p != nullptr && count < BATCH_SIZE; p = p->next)
                build_echo_request(&o, count++, p);
        sent = sendmmsg(endpoint->fd, o.header, (unsigned)count, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent == -1 && (errno == EAGAIN || errno == ENOBUFS))
                return false;
        if (sent == -1) {
                /* An error from sendmmsg() concerns only the first packet. Fail that probe, and leave the
                 * others queued. */
                fail_first_queued_probe(endpoint, errno);
                return true;
        }
        while (sent-- > 0)
                mark_first_queued_probe_sent(endpoint, now);
        return true;
}

static void on_socket(uv_poll_t *poll, int status, int events);

static void flush_send_queue(struct echo_socket *endpoint)
{
        while (endpoint->first != nullptr && !endpoint->full)
                if (!send_batch(endpoint)) {
                        endpoint->full = true;
                        uv_poll_start(&endpoint->poll, UV_READABLE | UV_WRITABLE, on_socket);
                }
}

static void on_flush(uv_prepare_t *prepare)
{
        struct icmp_shared *icmp = prepare->data;

        uv_prepare_stop(prepare);
        flush_send_queue(&icmp->v4);
        flush_send_queue(&icmp->v6);
}

/* --- Receiving --- */

static void handle_echo_reply(struct icmp_shared *icmp, const struct echo_message *echo,
                              const struct ip *from, instant now)
{
        struct probe *p = echo->slot < icmp->slot_count ? icmp->slot[echo->slot] : nullptr;
        struct probe_result e = {0};

        if (p == nullptr || p->secret != echo->secret || echo->number >= (uint32_t)p->sent ||
            !ip_equal(from, &p->check->ip) || (p->received_mask >> echo->number & 1) != 0)
                return;
        p->received_mask |= 1U << echo->number;
        p->received++;
        p->rtt_sum = span_add(p->rtt_sum, span_between(p->sent_at[echo->number], now));
        if (p->received < p->check->icmp.packets)
                return;
        evaluate_replies(p, &e);
        finish_probe(p, &e);
}

/* Receives one batch of replies. Returns false if there are no more. */
static bool receive_batch(struct echo_socket *endpoint)
{
        static struct mmsghdr header[BATCH_SIZE];
        static struct iovec part[BATCH_SIZE];
        static uint8_t bytes[BATCH_SIZE][REPLY_BUFFER_SIZE];
        static struct sockaddr_storage from[BATCH_SIZE];
        struct echo_message echo;
        instant now;
        struct ip ip;
        int count;

        for (int i = 0; i < BATCH_SIZE; i++) {
                part[i] = (struct iovec){bytes[i], REPLY_BUFFER_SIZE};
                header[i].msg_hdr = (struct msghdr){.msg_iov = &part[i],
                                                    .msg_iovlen = 1,
                                                    .msg_name = &from[i],
                                                    .msg_namelen = sizeof(from[i])};
        }
        count = recvmmsg(endpoint->fd, header, BATCH_SIZE, MSG_DONTWAIT, nullptr);
        if (count == -1)
                /* EAGAIN means that nothing is left. Any other errno is an ICMP error that was pending on the
                 * socket. The call has cleared that error, and replies may still be waiting. */
                return errno != EAGAIN;
        now = instant_now();
        for (int i = 0; i < count; i++) {
                ip_from_sockaddr((struct sockaddr *)&from[i], &ip);
                if (icmp_parse_echo_reply(endpoint->family, endpoint->raw, bytes[i], header[i].msg_len, &echo,
                                          sizeof(echo)))
                        handle_echo_reply(endpoint->icmp, &echo, &ip, now);
        }
        return count == BATCH_SIZE;
}

static void on_socket(uv_poll_t *poll, int status, int events)
{
        struct echo_socket *endpoint = poll->data;

        poll_restart_after_error(poll, status, UV_READABLE | (endpoint->full ? UV_WRITABLE : 0), on_socket);
        if ((events & UV_WRITABLE) != 0 && endpoint->full) {
                endpoint->full = false;
                uv_poll_start(poll, UV_READABLE, on_socket);
                flush_send_queue(endpoint);
        }
        for (int i = 0; i < REPLY_BATCHES_PER_ITERATION && receive_batch(endpoint); i++)
                ;
}

/* --- The probe_ops interface --- */

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct icmp_shared *icmp = shared;
        struct probe *p;
        int r = socket_for_family(icmp, check->ip.family)->fd;

        if (r < 0)
                return r;
        p = calloc(1, sizeof(*p));
        if (p == nullptr)
                return -ENOMEM;
        p->icmp = icmp;
        p->check = check;
        p->on_done = on_done;
        p->user = user;
        r = next_random_secret(icmp, &p->secret);
        if (r == 0)
                r = allocate_slot(icmp, p);
        if (r != 0) {
                free(p);
                return r;
        }
        if (check->icmp.packets > 1) {
                /* Send all packets in the first half of the timeout, which leaves the second half for the
                 * replies. */
                int64_t interval_ms = span_to_ms(check->timeout) / (2 * check->icmp.packets) + 1;

                p->send_timer = loop_timer_new(context->loop, on_send_timer, p);
                if (p->send_timer == nullptr) {
                        probe_free(p);
                        return -ENOMEM;
                }
                loop_timer_start(p->send_timer, span_ms(interval_ms), span_ms(interval_ms));
        }
        add_to_send_queue(p);
        *ret_probe = p;
        return 0;
}

static void abort_probe(struct probe *p, struct probe_result *ret_result)
{
        evaluate_replies(p, ret_result);
        probe_free(p);
}

static void on_closed(uv_handle_t *handle)
{
        struct icmp_shared *icmp = handle->data;

        if (--icmp->handles > 0)
                return;
        free(icmp->slot);
        free(icmp->free_slot);
        free(icmp);
}

static void init_echo_socket(struct icmp_shared *icmp, uv_loop_t *loop, int fd, int family,
                             struct echo_socket *endpoint)
{
        endpoint->icmp = icmp;
        endpoint->family = family;
        endpoint->last = &endpoint->first;
        endpoint->fd = fd;
        if (fd < 0)
                return;
        endpoint->raw = icmp_socket_is_raw(fd);
        int r = uv_poll_init(loop, &endpoint->poll, fd);
        if (r != 0) {
                endpoint->fd = r;
                return;
        }
        endpoint->poll.data = endpoint;
        icmp->handles++;
        uv_poll_start(&endpoint->poll, UV_READABLE, on_socket);
}

static int open_icmp(const struct probe_context *context, void **ret_shared)
{
        struct icmp_shared *icmp = calloc(1, sizeof(*icmp));

        if (icmp == nullptr)
                return -ENOMEM;
        if (getrandom(&icmp->id, sizeof(icmp->id), GRND_NONBLOCK) != sizeof(icmp->id)) {
                free(icmp);
                return -EAGAIN;
        }
        uv_prepare_init(context->loop, &icmp->flush);
        icmp->flush.data = icmp;
        icmp->handles = 1;
        init_echo_socket(icmp, context->loop, context->icmp4, AF_INET, &icmp->v4);
        init_echo_socket(icmp, context->loop, context->icmp6, AF_INET6, &icmp->v6);
        *ret_shared = icmp;
        return 0;
}

static void close_echo_socket(struct echo_socket *endpoint)
{
        if (endpoint->fd < 0)
                return;
        endpoint->poll.data = endpoint->icmp;
        uv_close((uv_handle_t *)&endpoint->poll, on_closed);
        close(endpoint->fd);
}

static void close_icmp(void *shared)
{
        struct icmp_shared *icmp = shared;

        close_echo_socket(&icmp->v4);
        close_echo_socket(&icmp->v6);
        uv_close((uv_handle_t *)&icmp->flush, on_closed);
}

const struct probe_ops probe_icmp = {
        .open = open_icmp, .close = close_icmp, .start = start_probe, .abort = abort_probe};
