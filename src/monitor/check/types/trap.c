/* The `trap` check type of haven-checker. This check is passive: other programs report their status in mon
 * trap datagrams (trap_parser.h), and a probe only examines the last report.
 *
 * One socket receives the traps for all checks on a port. The last trap of a check is kept until the check is
 * stopped. */
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/handle.h"
#include "base/poll.h"
#include "monitor/check/probe.h"
#include "monitor/check/types/trap_parser.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define TRAP_SIZE_MAX       65536 /* Buffer for a whole datagram. The detail text of a trap is discarded. */
#define TRAPS_PER_ITERATION 64
#define LISTENERS_MAX       8 /* Maximum number of sockets, one per pair of port and `source` address. */

/* The last trap (a status report from an outside program) that one check has received. */
struct trap_state {
        struct trap_state *next;
        const struct config_check *check;
        instant since;       /* When the check started listening. */
        instant received_at; /* When the last trap arrived. */
        bool received;
        int status;
        char summary[PROBE_MESSAGE_SIZE];
};

struct trap_listener {
        uv_poll_t poll;
        int fd;
        uint16_t port;
        struct ip source;
        struct trap_shared *traps;
};

struct trap_shared {
        struct trap_listener *listener[LISTENERS_MAX];
        struct trap_state *states;
};

/* One probe. Its result is known immediately, but `on_done` must be called from the event loop, so the probe
 * reports the result from a timer that expires at once. */
struct probe {
        uv_timer_t timer;
        const struct trap_state *state;
        probe_done_fn *on_done;
        void *user;
};

/* --- Receiving traps --- */

/* Converts an IPv4-mapped address such as ::ffff:10.0.0.1, which a dual-stack socket reports, to plain
 * IPv4. */
static struct ip unmap_ipv4_address(const struct ip *ip)
{
        static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
        struct ip four = {.family = AF_INET};

        if (ip->family != AF_INET6 || memcmp(ip->bytes, mapped, sizeof(mapped)) != 0)
                return *ip;
        memcpy(four.bytes, ip->bytes + 12, 4);
        return four;
}

static bool listener_serves_check(const struct trap_listener *listener, const struct config_check *c)
{
        return listener != nullptr && listener->port == c->port &&
               listener->source.family == c->source.family &&
               (listener->source.family == 0 || ip_equal(&listener->source, &c->source));
}

static bool trap_matches_check(const struct trap *t, const struct ip *from,
                               const struct trap_listener *listener, const struct config_check *c)
{
        if (!listener_serves_check(listener, c))
                return false;
        if (c->ip.family != 0 && !ip_equal(&c->ip, from))
                return false;
        if (c->trap.user != nullptr && strcmp(c->trap.user, t->user) != 0)
                return false;
        if (c->trap.password != nullptr && strcmp(c->trap.password, t->password) != 0)
                return false;
        return strcmp(c->trap.group, t->group) == 0 && strcmp(c->trap.service, t->service) == 0;
}

static void on_trap(struct trap_listener *listener, const char *bytes, size_t n, const struct ip *from)
{
        struct trap trap;

        if (trap_parse(bytes, n, &trap) != 0)
                return;
        for (struct trap_state *t = listener->traps->states; t != nullptr; t = t->next) {
                if (!trap_matches_check(&trap, from, listener, t->check))
                        continue;
                t->received = true;
                t->received_at = instant_now();
                t->status = trap.status;
                memcpy(t->summary, trap.summary, sizeof(t->summary));
        }
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
        static char bytes[TRAP_SIZE_MAX];
        struct trap_listener *listener = poll->data;

        poll_restart_after_error(poll, status, UV_READABLE, on_readable);
        for (int i = 0; i < TRAPS_PER_ITERATION; i++) {
                struct sockaddr_storage peer = {0};
                socklen_t size = sizeof(peer);
                struct ip from;
                ssize_t n = recvfrom(listener->fd, bytes, sizeof(bytes), MSG_DONTWAIT,
                                     (struct sockaddr *)&peer, &size);

                if (n == -1)
                        return;
                ip_from_sockaddr((struct sockaddr *)&peer, &from);
                from = unmap_ipv4_address(&from);
                on_trap(listener, bytes, (size_t)n, &from);
        }
}

/* --- Listening sockets --- */

static int open_trap_socket(uint16_t port, const struct ip *source)
{
        static const struct ip any4 = {.family = AF_INET}, any6 = {.family = AF_INET6};
        const struct ip *at = source->family != 0 ? source : &any6;
        auto_close int fd = socket(at->family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        int off = 0;
        struct sockaddr_storage own;

        if (fd == -1 && source->family == 0) { /* Fall back to IPv4 if the kernel has no IPv6. */
                at = &any4;
                fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        }
        if (fd == -1)
                return -errno;
        if (at->family == AF_INET6)
                setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
        if (bind(fd, (struct sockaddr *)&own, ip_to_sockaddr(at, port, &own)) == -1)
                return -errno;
        return take_fd(&fd);
}

static int ensure_listener(struct trap_shared *traps, uv_loop_t *loop, const struct config_check *c)
{
        struct trap_listener **place = nullptr, *h;
        int r;

        for (size_t i = 0; i < LISTENERS_MAX; i++) {
                if (listener_serves_check(traps->listener[i], c))
                        return 0;
                if (place == nullptr && traps->listener[i] == nullptr)
                        place = &traps->listener[i];
        }
        if (place == nullptr)
                return -EMFILE;
        h = calloc(1, sizeof(*h));
        if (h == nullptr)
                return -ENOMEM;
        r = h->fd = open_trap_socket(c->port, &c->source);
        if (r >= 0)
                r = uv_poll_init(loop, &h->poll, h->fd);
        if (r != 0) {
                cleanup_close(&h->fd);
                free(h);
                return r;
        }
        h->port = c->port;
        h->source = c->source;
        h->traps = traps;
        h->poll.data = h;
        uv_poll_start(&h->poll, UV_READABLE, on_readable);
        *place = h;
        return 0;
}

static void free_listener(struct trap_listener *listener)
{
        if (listener == nullptr)
                return;
        uv_close((uv_handle_t *)&listener->poll, loop_free_handle_data);
        close(listener->fd);
}

/* --- Probes --- */

static struct trap_state *find_or_add_trap_state(struct trap_shared *traps, const struct config_check *check)
{
        struct trap_state *t = traps->states;

        while (t != nullptr && t->check != check)
                t = t->next;
        if (t != nullptr)
                return t;
        t = calloc(1, sizeof(*t));
        if (t == nullptr)
                return nullptr;
        t->check = check;
        t->since = instant_now();
        t->next = traps->states;
        traps->states = t;
        return t;
}

static void evaluate_last_trap(const struct trap_state *t, instant now, struct probe_result *result)
{
        const struct check_trap *c = &t->check->trap;
        span age = span_between(t->received ? t->received_at : t->since, now);
        char text[DURATION_TEXT_SIZE];

        if (t->received) {
                result->trap_at = t->received_at;
                result->detail = t->status;
        }
        if (c->within.us > 0 && age.us > c->within.us) {
                result->reason = REASON_MISSING;
                probe_set_message(result, "no status report (trap) from the external program within %s",
                                  duration_format(c->within, text));
        } else if (!t->received) {
                result->reason = REASON_PENDING;
                probe_set_message(result, "no trap has been received yet");
        } else if (t->status == 0 || (c->duration.us > 0 && age.us > c->duration.us)) {
                result->reason = REASON_OK;
                probe_set_message(
                        result, "%s",
                        t->status == 0
                                ? t->summary
                                : "the last reported failure (trap) has expired, because it is older than the setting 'lasts' allows");
        } else {
                result->reason = REASON_COMMAND_FAILED;
                probe_set_message(result, "%s", t->summary);
        }
}

static void on_result_timer(uv_timer_t *timer)
{
        struct probe *p = timer->data;
        struct probe_result e = {0};
        probe_done_fn *on_done = p->on_done;
        void *user = p->user;

        evaluate_last_trap(p->state, instant_now(), &e);
        uv_close((uv_handle_t *)&p->timer, loop_free_handle_data);
        on_done(user, &e);
}

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct trap_state *state = find_or_add_trap_state(shared, check);
        int r = state == nullptr ? -ENOMEM : ensure_listener(shared, context->loop, check);
        struct probe *p = r == 0 ? calloc(1, sizeof(*p)) : nullptr;

        if (p == nullptr)
                return r == 0 ? -ENOMEM : r;
        p->state = state;
        p->on_done = on_done;
        p->user = user;
        uv_timer_init(context->loop, &p->timer);
        p->timer.data = p;
        uv_timer_start(&p->timer, on_result_timer, 0, 0);
        *ret_probe = p;
        return 0;
}

static void abort_probe(struct probe *p, struct probe_result *ret_result)
{
        evaluate_last_trap(p->state, instant_now(), ret_result);
        uv_close((uv_handle_t *)&p->timer, loop_free_handle_data);
}

static void restore_last_trap(void *shared, const struct config_check *check, const struct probe_result *past)
{
        struct trap_state *state = find_or_add_trap_state(shared, check);

        if (state == nullptr || state->received)
                return;
        state->received = true;
        state->received_at = past->trap_at;
        state->status = past->detail;
        memcpy(state->summary, past->message, sizeof(state->summary));
}

/* Forgets the last trap of a check that is being removed, and closes the listening sockets that no other
 * check uses. */
static void remove_trap_state(void *shared, const struct config_check *check)
{
        struct trap_shared *traps = shared;
        struct trap_state **at = &traps->states, *t;

        while (*at != nullptr && (*at)->check != check)
                at = &(*at)->next;
        t = *at;
        if (t == nullptr)
                return;
        *at = t->next;
        free(t);
        for (size_t i = 0; i < LISTENERS_MAX; i++) {
                bool wanted = false;
                for (t = traps->states; t != nullptr; t = t->next)
                        wanted |= listener_serves_check(traps->listener[i], t->check);
                if (!wanted) {
                        free_listener(traps->listener[i]);
                        traps->listener[i] = nullptr;
                }
        }
}

static int create_shared_state(const struct probe_context *context, void **ret_shared)
{
        *ret_shared = calloc(1, sizeof(struct trap_shared));
        return *ret_shared == nullptr ? -ENOMEM : 0;
}

static void free_shared_state(void *shared)
{
        struct trap_shared *traps = shared;

        while (traps->states != nullptr)
                remove_trap_state(traps, traps->states->check);
        free(traps);
}

const struct probe_ops probe_trap = {.open = create_shared_state,
                                     .close = free_shared_state,
                                     .start = start_probe,
                                     .abort = abort_probe,
                                     .restore = restore_last_trap,
                                     .remove_check = remove_trap_state};
