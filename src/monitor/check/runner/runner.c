/* The main loop of haven-checker. It receives START and STOP packets from haven-core, and starts the probes
 * that are due. */
#include "monitor/check/runner/runner_internal.h"

#include "base/log.h"
#include "base/text.h"
#include "monitor/check/types/common/pattern_cache.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

/* Keepalive interval. After four missed ones, haven-core kills the checker. */
#define KEEPALIVE_INTERVAL_MS 5000
#define PACKETS_PER_ITERATION 64
/* Maximum number of probes that are started in one event loop iteration, so that responses are handled in
 * between. */
#define PROBES_PER_ITERATION 64
/* A timer that fires at least this late means that the process was stalled. Shorter delays are normal on a
 * busy machine. */
#define STALL_THRESHOLD_MS 50

/* --- Timing --- */

instant runner_now(struct runner *r)
{
        if (r->now.us == INSTANT_NEVER.us)
                r->now = instant_now();
        return r->now;
}

uint64_t runner_stalled_ms(struct runner *r)
{
        uint64_t now = uv_now(r->loop);

        if (r->timer_ms < now && now - r->timer_ms >= STALL_THRESHOLD_MS) {
                r->stalled_ms += now - r->timer_ms;
                r->timer_ms = now;
        }
        return r->stalled_ms;
}

static void on_timer(uv_timer_t *timer)
{
        struct runner *r = timer->data;
        uint64_t now = uv_now(r->loop), by_ms;
        int probe_count = 0;

        runner_stalled_ms(r);
        r->now = INSTANT_NEVER;
        r->timer_ms = UINT64_MAX;
        for (struct timer_entry *entry;
             (entry = timer_heap_peek(&r->timers, &by_ms)) != NULL && entry->earliest_ms <= now;) {
                r->more_due = ++probe_count > PROBES_PER_ITERATION;
                if (r->more_due)
                        break;
                /* The cast is valid because `timer` is the first member of struct scheduled_check. */
                runner_handle_check_timer((struct scheduled_check *)entry);
        }
}

/* Sets the timer to the earliest deadline before the event loop blocks. */
static void on_prepare(uv_prepare_t *prepare)
{
        struct runner *r = prepare->data;
        uint64_t now = uv_now(r->loop), at = UINT64_MAX;
        bool any = timer_heap_peek(&r->timers, &at) != NULL;

        if (any && r->more_due)
                at = now;
        r->now = INSTANT_NEVER;
        r->more_due = false;
        if (at == r->timer_ms)
                return;
        r->timer_ms = at;
        if (any)
                uv_timer_start(&r->timer, on_timer, at > now ? at - now : 0, 0);
        else
                uv_timer_stop(&r->timer);
}

static void on_keepalive_timer(uv_timer_t *timer)
{
        struct checker_packet beat = {.type = PACKET_KEEPALIVE};
        struct runner *r = timer->data;

        runner_send_packet(r, &beat);
        runner_flush_unchanged_reports(r);
}

/* --- Packets from haven-core --- */

static void abort_out_of_memory(uint32_t id)
{
        log_error("checker: cannot run a health check (internal ID %u): out of memory; haven-checker is "
                  "exiting and will be restarted automatically",
                  id);
        /* Abort, so that haven-core restarts this process and sends all checks again. If the process
         * continued, this check would silently never run. */
        abort();
}

/* Starts or replaces a check. Returns false if the definition is invalid. */
static bool handle_start_packet(struct runner *r, const struct checker_packet *p)
{
        struct scheduled_check *old = check_map_remove(&r->checks, p->id), *l = calloc(1, sizeof(*l));

        if (l == NULL || check_map_put(&r->checks, p->id, l) != 0)
                abort_out_of_memory(p->id);
        l->runner = r;
        l->id = p->id;
        l->generation = p->generation;
        l->health = p->health;
        l->failures_to_report = p->failures_to_report;
        l->outcome.failures = p->outcome.failures;
        l->outcome.reason = REASON_PENDING; /* Makes the first result count as a change. */
        l->phase = old == NULL ? runner_probe_offset_in_interval(r->started++) : old->phase;
        runner_free_check(old);
        if (config_check_decode(p->check, p->check_size, &l->check) != 0 ||
            checker_needs_user_switch(&l->check) != r->context.as_users)
                return false;
        if (runner_schedule_first_probe(l) != 0)
                abort_out_of_memory(p->id);
        runner_restore_trap(l, p);
        return true;
}

/* Handles one packet. Returns false if haven-core has closed the socket or sent an invalid packet. */
static bool receive_packet(struct runner *r, bool *ret_more)
{
        uint8_t bytes[CHECKER_PACKET_MAX];
        struct checker_packet p;
        ssize_t n = recv(r->fd, bytes, sizeof(bytes), MSG_DONTWAIT);

        *ret_more = n != -1;
        if (n == -1)
                return errno == EAGAIN || errno == EINTR;
        if (n == 0)
                return false;
        if (checker_packet_decode(bytes, (size_t)n, &p) != 0 ||
            (p.type == PACKET_START && !handle_start_packet(r, &p))) {
                log_error(
                        "checker: the health check process received an invalid request from havend and is exiting; haven restarts it automatically");
                return false;
        }
        if (p.type == PACKET_STOP)
                runner_free_check(check_map_remove(&r->checks, p.id));
        return true;
}

static void on_socket(uv_poll_t *poll, int status, int events)
{
        struct runner *r = poll->data;
        bool more = true;

        if ((events & UV_WRITABLE) != 0)
                runner_send_pending_reports(r);
        for (int i = 0; i < PACKETS_PER_ITERATION && more; i++)
                if (!receive_packet(r, &more)) {
                        uv_stop(r->loop);
                        return;
                }
}

void runner_poll_writable(struct runner *r, bool wanted)
{
        uv_poll_start(&r->poll, UV_READABLE | (wanted ? UV_WRITABLE : 0), on_socket);
}

/* --- Creation and destruction --- */

int runner_new(const struct probe_context *context, int fd, const char *object_dir,
               struct runner **ret_runner)
{
        uv_loop_t *loop = context->loop;
        struct runner *r = calloc(1, sizeof(*r));
        int e;

        if (r == NULL)
                return -ENOMEM;
        r->loop = loop;
        r->context = *context;
        r->fd = fd;
        r->now = INSTANT_NEVER;
        r->timer_ms = UINT64_MAX;
        r->first_pending_id = UINT32_MAX;
        r->unchanged_batch.type = PACKET_UNCHANGED;
        text_copy(r->object_dir, sizeof(r->object_dir), object_dir);
        e = uv_poll_init(loop, &r->poll, fd);
        if (e != 0) {
                free(r);
                return e;
        }
        uv_timer_init(loop, &r->keepalive_timer);
        uv_timer_init(loop, &r->timer);
        uv_prepare_init(loop, &r->prepare);
        r->handles = 4;
        r->poll.data = r->keepalive_timer.data = r->timer.data = r->prepare.data = r;
        uv_timer_start(&r->keepalive_timer, on_keepalive_timer, KEEPALIVE_INTERVAL_MS, KEEPALIVE_INTERVAL_MS);
        uv_prepare_start(&r->prepare, on_prepare);
        runner_poll_writable(r, false);
        *ret_runner = r;
        return 0;
}

static void on_closed(uv_handle_t *handle)
{
        struct runner *r = handle->data;

        if (--r->handles == 0)
                free(r);
}

void runner_free(struct runner *r)
{
        struct scheduled_check *sc;

        for (uint32_t id = 0; (sc = check_map_next(&r->checks, &id)) != NULL;)
                runner_free_check(check_map_remove(&r->checks, id));
        check_map_free(&r->checks);
        timer_heap_free(&r->timers);
        for (size_t i = 0; i < r->backend_count; i++)
                if (r->backend[i].ops->close != NULL)
                        r->backend[i].ops->close(r->backend[i].shared);
        pattern_clear_cache();
        uv_poll_stop(&r->poll);
        close(r->fd);
        uv_close((uv_handle_t *)&r->poll, on_closed);
        uv_close((uv_handle_t *)&r->keepalive_timer, on_closed);
        uv_close((uv_handle_t *)&r->timer, on_closed);
        uv_close((uv_handle_t *)&r->prepare, on_closed);
}
