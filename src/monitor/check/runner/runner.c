/* The haven-checker program. It receives START and STOP packets from haven-core on file descriptor 3,
 * starts the probes that are due, and reports their results without blocking.
 *
 * Only haven-core starts this program, when it has a check to run. The program exits when haven-core closes
 * the socket. */

#include "monitor/check/runner/runner.h"
#include "base/child/sandbox.h"
#include "base/log.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "monitor/check/icmp_socket.h"
#include "monitor/check/protocol.h"
#include "monitor/check/runner/command_host.h"
#include "monitor/check/types/common/pattern_cache.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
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

/* --- Reports to haven-core --- */

/* A check is reported at least once in this many probes, so that haven-core knows that its state is
 * current. */
#define REPORT_EVERY_N_PROBES 10
/* Minimum time between reports if only the text of a failure changes. */
#define MESSAGE_REPORT_INTERVAL_MS 1000

static void runner_poll_writable(struct runner *r, bool wanted);

/* Sends a packet to haven-core. Returns false if haven-core is not reading or has gone away. */
static bool runner_send_packet(struct runner *r, const struct checker_packet *p)
{
        uint8_t bytes[CHECKER_PACKET_MAX];
        size_t n = checker_packet_encode(p, bytes);

        if (send(r->fd, bytes, n, MSG_DONTWAIT | MSG_NOSIGNAL) != -1)
                return true;
        if (errno != EAGAIN && errno != ENOBUFS)
                uv_stop(r->loop); /* haven-core has gone away. */
        return false;
}

static bool try_send_report(struct scheduled_check *sc)
{
        struct checker_packet p = {.type = PACKET_REPORT,
                                   .id = sc->id,
                                   .generation = sc->generation,
                                   .health = sc->health,
                                   .outcome = sc->outcome,
                                   .probed_at = sc->probed_at};

        if (sc->outcome.message != nullptr)
                text_copy(p.message, sizeof(p.message), sc->outcome.message);
        if (!runner_send_packet(sc->runner, &p))
                return false;
        sc->reported_at = sc->probed_at;
        sc->probes_since_report = 0;
        sc->message_changed = false;
        sc->report_pending = false;
        return true;
}

static void send_or_defer_report(struct scheduled_check *sc)
{
        struct runner *r = sc->runner;

        if (try_send_report(sc))
                return;
        sc->report_pending = true;
        if (sc->id < r->first_pending_id)
                r->first_pending_id = sc->id;
        runner_poll_writable(r, true);
}

/* Sends the batched reports of unchanged results. */
static void runner_flush_unchanged_reports(struct runner *r)
{
        if (r->unchanged_batch.unchanged_count > 0)
                runner_send_packet(r, &r->unchanged_batch);
        r->unchanged_batch.unchanged_count = 0;
}

/* Adds the check to the batch of unchanged results. If the batch is lost because haven-core is not reading,
 * the check is reported again ten probes later. */
static void batch_unchanged_report(struct scheduled_check *sc)
{
        struct checker_packet *p = &sc->runner->unchanged_batch;

        p->unchanged[p->unchanged_count++] = (struct unchanged_report){.id = sc->id,
                                                                       .generation = sc->generation,
                                                                       .duration = sc->outcome.duration,
                                                                       .probed_at = sc->probed_at};
        sc->probes_since_report = 0;
        if (p->unchanged_count == UNCHANGED_REPORTS_MAX)
                runner_flush_unchanged_reports(sc->runner);
}

/* Returns true if the probe must be reported although the check's state and reason code are unchanged. There
 * are three such cases. (1) The probe is one of the first `failures_to_report` consecutive failures, which
 * haven-core counts. (2) The check is a command that prints a load balancing weight, and its output has
 * changed. (3) The text of a failure has changed, and the last report is at least MESSAGE_REPORT_INTERVAL_MS
 * old. */
static bool must_report_despite_same_state(const struct scheduled_check *sc)
{
        enum probe_status finding = reason_to_probe_status(sc->outcome.reason);

        if (finding == PROBE_FAILED && sc->outcome.failures <= sc->failures_to_report)
                return true;
        if (!sc->message_changed)
                return false;
        return (sc->check.type == CHECK_COMMAND && sc->check.command.weight) ||
               (finding != PROBE_SUCCEEDED &&
                span_between(sc->reported_at, sc->probed_at).us >= MESSAGE_REPORT_INTERVAL_MS * 1000);
}

/* Returns true if the check is up, the probe has succeeded, and its message has not changed. The last full
 * report to haven-core is then still correct except for its timestamps. */
static bool is_up_and_unchanged(const struct scheduled_check *sc)
{
        return sc->health.state == CHECK_STATE_UP &&
               reason_to_probe_status(sc->outcome.reason) == PROBE_SUCCEEDED && !sc->message_changed;
}

void runner_report_result(struct scheduled_check *sc, bool changed)
{
        bool is_due = ++sc->probes_since_report >= REPORT_EVERY_N_PROBES;

        if (sc->report_pending) /* The pending report will carry the latest result. */
                return;
        if (is_due && !changed && is_up_and_unchanged(sc))
                batch_unchanged_report(sc);
        else if (is_due || changed || must_report_despite_same_state(sc))
                send_or_defer_report(sc);
}

/* Sends the check reports that were deferred because the socket to haven-core was full. Called when the
 * socket has become writable. */
static void runner_send_pending_reports(struct runner *r)
{
        struct scheduled_check *sc;

        for (uint32_t id = r->first_pending_id; (sc = check_map_next(&r->checks, &id)) != nullptr; id++)
                if (sc->report_pending && !try_send_report(sc)) {
                        r->first_pending_id = id;
                        return;
                }
        r->first_pending_id = UINT32_MAX;
        runner_poll_writable(r, false);
}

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
             (entry = timer_heap_peek(&r->timers, &by_ms)) != nullptr && entry->earliest_ms <= now;) {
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
        bool any = timer_heap_peek(&r->timers, &at) != nullptr;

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

        if (l == nullptr || check_map_put(&r->checks, p->id, l) != 0)
                abort_out_of_memory(p->id);
        l->runner = r;
        l->id = p->id;
        l->generation = p->generation;
        l->health = p->health;
        l->failures_to_report = p->failures_to_report;
        l->outcome.failures = p->outcome.failures;
        l->outcome.condition = p->outcome.condition;
        l->outcome.reason = REASON_PENDING; /* Makes the first result count as a change. */
        l->phase = old == nullptr ? runner_probe_offset_in_interval(r->started++) : old->phase;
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

/* Turns polling of the socket to haven-core for writability on or off. */
static void runner_poll_writable(struct runner *r, bool wanted)
{
        uv_poll_start(&r->poll, UV_READABLE | (wanted ? UV_WRITABLE : 0), on_socket);
}

/* --- Creation and destruction --- */

/* Creates the runner, which stops the event loop when haven-core closes the socket. Returns 0 or a negative
 * errno. */
static int runner_new(const struct probe_context *context, int fd, struct runner **ret_runner)
{
        uv_loop_t *loop = context->loop;
        struct runner *r = calloc(1, sizeof(*r));
        int e;

        if (r == nullptr)
                return -ENOMEM;
        r->loop = loop;
        r->context = *context;
        r->fd = fd;
        r->now = INSTANT_NEVER;
        r->timer_ms = UINT64_MAX;
        r->first_pending_id = UINT32_MAX;
        r->unchanged_batch.type = PACKET_UNCHANGED;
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

/* Aborts all probes and frees the runner. Afterwards the event loop must run once more, so that libuv can
 * close the handles. */
static void runner_free(struct runner *r)
{
        struct scheduled_check *sc;

        for (uint32_t id = 0; (sc = check_map_next(&r->checks, &id)) != nullptr;)
                runner_free_check(check_map_remove(&r->checks, id));
        check_map_free(&r->checks);
        timer_heap_free(&r->timers);
        for (size_t i = 0; i < r->backend_count; i++)
                if (r->backend[i].ops->close != nullptr)
                        r->backend[i].ops->close(r->backend[i].shared);
        pattern_clear_cache();
        uv_close((uv_handle_t *)&r->poll, on_closed);
        close(r->fd);
        uv_close((uv_handle_t *)&r->keepalive_timer, on_closed);
        uv_close((uv_handle_t *)&r->timer, on_closed);
        uv_close((uv_handle_t *)&r->prepare, on_closed);
}

#define CORE_SOCKET_FD 3

/* Gets the directory of this program, which also contains its shared objects. */
static int get_program_directory(char *path, size_t size)
{
        ssize_t n = readlink("/proc/self/exe", path, size - 1);
        char *slash;

        if (n == -1)
                return -errno;
        path[n] = '\0';
        slash = strrchr(path, '/');
        if (slash == nullptr)
                return -EINVAL;
        *slash = '\0';
        return 0;
}

int main(int argc, char **argv)
{
        char directory[512];
        struct runner *runner;
        uv_loop_t loop;
        struct probe_context context = {
                .loop = &loop, .as_users = argc > 1 && strcmp(argv[1], CHECKER_AS_USERS_OPTION) == 0};
        int type = 0, r;
        socklen_t size = sizeof(type);

        log_open("haven-checker", true, LOG_LEVEL_INFO);
        if (getsockopt(CORE_SOCKET_FD, SOL_SOCKET, SO_TYPE, &type, &size) == -1 || type != SOCK_SEQPACKET) {
                fprintf(stderr, "haven-checker is an internal helper of havend; do not run it directly\n");
                return 2;
        }
        close_range(CORE_SOCKET_FD + 1, ~0U, 0);
        context.command_host_fd = command_host_start(context.as_users);
        context.icmp4 = context.as_users ? -EPERM : icmp_socket_open(AF_INET);
        context.icmp6 = context.as_users ? -EPERM : icmp_socket_open(AF_INET6);
        context.directory = directory;
        r = get_program_directory(directory, sizeof(directory));
        if (r == 0)
                r = sandbox_enter();
        /* With --as-users, this process holds a socket to a haven-commands that runs any command as any user.
         * Make the process non-dumpable, so that other processes of the same user cannot take that socket
         * through ptrace or /proc. */
        if (r == 0 && context.as_users && prctl(PR_SET_DUMPABLE, 0) == -1)
                r = -errno;
        if (r != 0) {
                char cause[PRIVILEGE_TEXT_SIZE];

                log_error("checker: cannot drop privileges: %s; no checks will run",
                          privilege_explain_user_switch(r, cause));
                return 1;
        }
        r = uv_loop_init(&loop);
        if (r == 0)
                r = poller_new(&loop, &context.poller);
        if (r == 0)
                r = runner_new(&context, CORE_SOCKET_FD, &runner);
        if (r != 0) {
                log_error("checker: initialization failed: %s", uv_strerror(r));
                return 1;
        }
        uv_run(&loop, UV_RUN_DEFAULT);
        runner_free(runner);
        poller_free(context.poller);
        uv_run(&loop, UV_RUN_DEFAULT);
        close(context.command_host_fd); /* This makes haven-commands exit. */
        return uv_loop_close(&loop) == 0 ? 0 : 1;
}
