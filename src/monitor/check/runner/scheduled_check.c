/* Runs one check in haven-checker: schedules its probes, resolves its host name, tries each address, enforces
 * the timeout and updates the check's state. */
#include "monitor/check/runner/runner_internal.h"

#include "base/text.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* The first probes of new checks are spread over this time, or over the check interval if that is shorter. */
#define FIRST_PROBE_SPREAD_MS 1000
/* A probe may start late by 1/SLACK_DIVISOR of its interval, but by at most PROBE_START_SLACK_MAX_MS, so that
 * several probes can be started in one wakeup. A result may be late by a tenth of the interval in total. The
 * divisor allows half of that for the start, and leaves the other half for reading the response. */
#define PROBE_START_SLACK_DIVISOR 20
#define PROBE_START_SLACK_MAX_MS  100
/* While a probe runs, the runner wakes up this many times per timeout. A late wakeup reveals that the process
 * was paused. */
#define WAKEUPS_PER_TIMEOUT 4
/* Delay before a probe is repeated because this process was paused during it. The delay is long enough for an
 * aborted check command to have been killed. */
#define STALL_RETRY_DELAY_MS 1500

/* Returns `n` with its bits reversed, which is the van der Corput sequence: as fractions of 2^32, the results
 * are 0, 1/2, 1/4, 3/4, 1/8 and so on. However many checks there are, their offsets are therefore spread
 * evenly. */
uint32_t runner_probe_offset_in_interval(uint32_t n)
{
        uint32_t place = 0;

        for (int bit = 0; bit < 32; bit++)
                place |= (n >> bit & 1U) << (31 - bit);
        return place;
}

static uint64_t to_nonzero_ms(span s)
{
        int64_t ms = span_to_ms(s);

        return ms < 1 ? 1 : (uint64_t)ms;
}

/* Returns the latest time at which the next probe may start. The slack lets probes start in batches, which is
 * much cheaper than waking up for each one. */
static uint64_t latest_start_time(const struct scheduled_check *l)
{
        span interval = l->on_schedule ? l->check.interval : span_min(l->check.quick, l->check.interval);
        uint64_t slack = to_nonzero_ms(interval) / PROBE_START_SLACK_DIVISOR;

        return l->start_ms + (slack < PROBE_START_SLACK_MAX_MS ? slack : PROBE_START_SLACK_MAX_MS);
}

int runner_schedule_first_probe(struct scheduled_check *l)
{
        struct runner *r = l->runner;
        uint64_t spread = (uint64_t)span_to_ms(span_min(l->check.interval, span_ms(FIRST_PROBE_SPREAD_MS)));

        l->start_ms = uv_now(r->loop) + ((uint64_t)l->phase * spread >> 32);
        return timer_heap_add(&r->timers, &l->timer, l->start_ms, latest_start_time(l));
}

/* Returns true if the state of the check may be about to change: the state is unknown, or the latest probe
 * contradicts it. */
static bool is_state_unsettled(const struct scheduled_check *l)
{
        bool worked = (l->health.history & 1) != 0;

        switch (l->health.state) {
        case CHECK_STATE_UNKNOWN: return true;
        case CHECK_STATE_UP: return !worked;
        case CHECK_STATE_DOWN: return worked;
        }
        return false;
}

/* Chooses the start time of the next probe. Each check has a regular schedule: one probe per
 * interval, at the check's own offset. The offsets keep thousands of checks that were started together from
 * running at once.
 *
 * While the state may be about to change, probes follow each other at the shorter `quick` interval instead.
 * After such a probe, and after the first probe of a check, the next regular time is at most one interval
 * away. Times that have already passed are skipped. */
static void choose_next_probe_time(struct scheduled_check *l)
{
        uint64_t interval = to_nonzero_ms(l->check.interval), quick = to_nonzero_ms(l->check.quick);
        uint64_t place = (uint64_t)l->phase * interval >> 32;
        uint64_t now = uv_now(l->runner->loop);
        uint64_t next = l->start_ms + (l->on_schedule ? interval - interval / 8 : 1);

        if (quick < interval && is_state_unsettled(l)) {
                l->start_ms += quick;
                if (l->start_ms <= now)
                        l->start_ms += (now - l->start_ms) / quick * quick + quick;
                l->on_schedule = false;
                return;
        }
        if (next <= now)
                next = now + 1;
        l->start_ms = (next + interval - 1 - place) / interval * interval + place;
        l->on_schedule = true;
}

static void set_outcome_message(struct scheduled_check *l, const char *message)
{
        const char *before = l->outcome.message == NULL ? "" : l->outcome.message;

        if (strcmp(before, message) == 0)
                return;
        free((char *)l->outcome.message);
        l->outcome.message = message[0] == '\0' ? NULL : strdup(message);
        l->message_changed = true;
}

static void update_failure_count(struct scheduled_check *l, enum probe_status finding)
{
        switch (finding) {
        case PROBE_SUCCEEDED: l->outcome.failures = 0; break;
        case PROBE_FAILED: l->outcome.failures += l->outcome.failures < CONSECUTIVE_FAILURES_MAX; break;
        case PROBE_INCONCLUSIVE: break;
        }
}

/* Returns true if the probe's result must be discarded and the probe repeated. That is the case if the probe
 * failed while this process was paused for at least a quarter of the timeout. The pause may have caused the
 * failure: the service may have responded in time and then closed the connection. A probe is repeated only
 * once, so that a machine that pauses constantly still produces results. */
static bool should_retry_after_stall(struct scheduled_check *l, enum probe_status finding)
{
        uint64_t lost = runner_stalled_ms(l->runner) - l->stalled_ms;

        l->repeated = finding == PROBE_FAILED && !l->repeated &&
                      lost * WAKEUPS_PER_TIMEOUT >= to_nonzero_ms(l->check.timeout);
        return l->repeated;
}

static void schedule_retry_after_stall(struct scheduled_check *l)
{
        uint64_t interval = to_nonzero_ms(l->check.interval);

        l->start_ms =
                uv_now(l->runner->loop) + (interval < STALL_RETRY_DELAY_MS ? interval : STALL_RETRY_DELAY_MS);
        l->on_schedule = false;
        timer_heap_reschedule(&l->runner->timers, &l->timer, l->start_ms, latest_start_time(l));
}

static void handle_probe_result(struct scheduled_check *l, const struct probe_result *e)
{
        enum probe_status finding = reason_to_probe_status(e->reason);
        /* Replace a negative value with 0. The value can come from an untrusted server, and haven-core
         * rejects a report with a negative `detail`. */
        int detail = e->detail > 0 ? e->detail : 0;
        bool changed;

        l->probe = NULL;
        free(l->addresses);
        l->addresses = NULL;
        if (should_retry_after_stall(l, finding)) {
                schedule_retry_after_stall(l);
                return;
        }
        l->probed_at = runner_now(l->runner);
        changed = check_health_update(&l->health, l->check.rise, l->check.fall, finding, l->probed_at);
        changed |= e->reason != l->outcome.reason || detail != l->outcome.detail ||
                   e->trap_at.us != l->outcome.trap_at.us || l->health.inconclusive_count == l->check.fall;
        update_failure_count(l, finding);
        set_outcome_message(l, e->message);
        l->outcome.reason = e->reason;
        l->outcome.detail = detail;
        l->outcome.trap_at = e->trap_at;
        l->outcome.duration = span_between(l->started_at, l->probed_at);
        runner_report_result(l, changed);
        choose_next_probe_time(l);
        timer_heap_reschedule(&l->runner->timers, &l->timer, l->start_ms, latest_start_time(l));
}

static void handle_probe_error(struct scheduled_check *l, int error)
{
        struct probe_result result = {.reason = reason_from_errno(-error, false), .detail = -error};

        if (l->check.socket != NULL)
                probe_set_unix_error(&result, -error);
        handle_probe_result(l, &result);
}

/* Makes the check use the given implementation of its check type. The implementation is initialized when the
 * first check uses it. */
static int attach_backend(struct scheduled_check *l, const struct probe_ops *ops)
{
        struct runner *r = l->runner;
        struct probe_backend backend = {.ops = ops};
        int e = 0;

        for (size_t i = 0; i < r->backend_count; i++)
                if (r->backend[i].ops == ops) {
                        l->backend = &r->backend[i];
                        return 0;
                }
        if (ops->open != NULL)
                e = ops->open(&r->context, &backend.shared);
        if (e != 0)
                return e;
        assert(r->backend_count < sizeof(r->backend) / sizeof(r->backend[0]));
        r->backend[r->backend_count] = backend;
        l->backend = &r->backend[r->backend_count++];
        return 0;
}

static int ensure_probe_backend_loaded(struct scheduled_check *l)
{
        const struct probe_ops *ops;
        int e;

        if (l->backend != NULL)
                return 0;
        e = probe_find_ops(&l->check, l->runner->object_dir, &ops);
        return e != 0 ? e : attach_backend(l, ops);
}

static int switch_to_plugin_backend(struct scheduled_check *l)
{
        const struct probe_ops *ops;
        int e = probe_find_plugin_ops(&l->check, l->runner->object_dir, &ops);

        return e != 0 ? e : attach_backend(l, ops);
}

static void on_probe_done(void *user, const struct probe_result *result);

static int start_backend_probe(struct scheduled_check *l)
{
        return l->backend->ops->start(l->backend->shared, &l->runner->context, &l->check, on_probe_done, l,
                                      &l->probe);
}

/* Sets the time `end` at which the probe times out or tries the host's next address. The timer may fire
 * earlier, after 1/WAKEUPS_PER_TIMEOUT of the check's timeout, so that a pause of this process is noticed.
 * runner_handle_check_timer() then sets the timer again until `end` is reached. */
static void set_probe_deadline(struct scheduled_check *l, uint64_t end)
{
        uint64_t part = uv_now(l->runner->loop) + to_nonzero_ms(l->check.timeout) / WAKEUPS_PER_TIMEOUT + 1;
        uint64_t at = part < end ? part : end;

        l->deadline_ms = end;
        timer_heap_reschedule(&l->runner->timers, &l->timer, at, at);
}

/* Starts a probe of the host's next address. The remaining time is divided equally among the addresses that
 * have not been tried yet, and this address must connect within its share. */
static int probe_next_address(struct scheduled_check *l)
{
        struct host_addresses *a = l->addresses;
        uint64_t now = uv_now(l->runner->loop), end = a->deadline_ms;

        l->check.ip = a->ip[a->next++];
        if (now < end && l->backend->ops->is_connecting != NULL)
                end = now + (end - now) / (a->count - a->next + 1);
        set_probe_deadline(l, end);
        return start_backend_probe(l);
}

/* Starts a probe of the host's next address if the failure `e` means that the current address could not be
 * connected to. Returns true if such a probe is now running, and false if `e` is the final result. */
static bool retry_with_next_address(struct scheduled_check *l, const struct probe_result *e)
{
        struct probe_result failure = *e;

        while (l->addresses != NULL && l->addresses->next < l->addresses->count) {
                int r;

                if (failure.reason != REASON_REFUSED && failure.reason != REASON_UNREACHABLE &&
                    failure.reason != REASON_CONNECT_TIMEOUT &&
                    !(failure.reason == REASON_LOCAL_ERROR && failure.detail == EADDRNOTAVAIL))
                        return false;
                r = probe_next_address(l);
                if (r == 0)
                        return true;
                failure = (struct probe_result){.reason = reason_from_errno(-r, false), .detail = -r};
        }
        return false;
}

static void on_probe_done(void *user, const struct probe_result *result)
{
        struct scheduled_check *l = user;
        int e;

        l->probe = NULL;
        if (!result->needs_plugin) {
                if (!retry_with_next_address(l, result))
                        handle_probe_result(l, result);
                return;
        }
        e = switch_to_plugin_backend(l);
        if (e == 0)
                e = start_backend_probe(l); /* Retry within the remaining timeout. */
        if (e != 0)
                handle_probe_error(l, e);
}

static void abort_timed_out_probe(struct scheduled_check *l)
{
        struct probe_result result = {.reason = REASON_LOOKUP_TIMEOUT};

        if (l->lookup != NULL) {
                l->runner->resolver->cancel(l->lookup);
                l->lookup = NULL;
        } else {
                result.reason = REASON_RESPONSE_TIMEOUT;
                l->backend->ops->abort(l->probe, &result);
        }
        handle_probe_result(l, &result);
}

/* Handles a probe that has reached its deadline. If the check's whole timeout has passed, the probe fails.
 * Otherwise the host has several addresses, and only the current one has used up its share of the time. A
 * probe that is still connecting then moves on to the next address, and one that is already connected gets
 * the rest of the timeout. */
static void handle_probe_deadline(struct scheduled_check *l)
{
        struct host_addresses *a = l->addresses;

        if (a == NULL || uv_now(l->runner->loop) >= a->deadline_ms) {
                abort_timed_out_probe(l);
        } else if (l->backend->ops->is_connecting != NULL && l->backend->ops->is_connecting(l->probe)) {
                struct probe_result unwanted = {0};

                l->backend->ops->abort(l->probe, &unwanted);
                on_probe_done(l, &(struct probe_result){.reason = REASON_CONNECT_TIMEOUT});
        } else {
                set_probe_deadline(l, a->deadline_ms);
        }
}

/* Continues the probe after the host name lookup, within the remaining timeout. */
static void on_host_resolved(void *user, const struct ip *ip, size_t count,
                             const struct probe_result *failure)
{
        struct scheduled_check *l = user;
        int e;

        l->lookup = NULL;
        if (count == 0) {
                handle_probe_result(l, failure);
                return;
        }
        l->check.ip = ip[0];
        /* If the allocation fails, the probe continues with the first address only. */
        l->addresses = count == 1 ? NULL : calloc(1, sizeof(*l->addresses));
        if (l->addresses == NULL) {
                e = start_backend_probe(l);
        } else {
                l->addresses->count = count;
                l->addresses->deadline_ms = l->deadline_ms;
                memcpy(l->addresses->ip, ip, count * sizeof(*ip));
                e = probe_next_address(l);
        }
        if (e != 0)
                on_probe_done(l,
                              &(struct probe_result){.reason = reason_from_errno(-e, false), .detail = -e});
}

static int start_host_lookup(struct scheduled_check *l)
{
        struct runner *r = l->runner;

        if (r->resolver == NULL) {
                int e = lookup_load_resolver(r->object_dir, &r->resolver);
                if (e != 0)
                        return e;
        }
        assert(r->resolver != NULL);
        return r->resolver->start(r->loop, l->check.host, l->check.source.family, l->check.timeout,
                                  on_host_resolved, l, &l->lookup);
}

static void start_probe(struct scheduled_check *l)
{
        struct runner *r = l->runner;
        uint64_t end = uv_now(r->loop) + (uint64_t)span_to_ms(l->check.timeout);
        int e = ensure_probe_backend_loaded(l);

        l->started_at = runner_now(r);
        l->stalled_ms = runner_stalled_ms(r);
        set_probe_deadline(l, end);
        if (e == 0)
                e = l->check.host != NULL ? start_host_lookup(l) : start_backend_probe(l);
        if (e != 0)
                handle_probe_error(l, e);
}

void runner_restore_trap(struct scheduled_check *l, const struct checker_packet *p)
{
        struct probe_result past = {.trap_at = p->outcome.trap_at, .detail = p->outcome.detail};

        if (past.trap_at.us == 0 || ensure_probe_backend_loaded(l) != 0 || l->backend->ops->restore == NULL)
                return;
        text_copy(past.message, sizeof(past.message), p->message);
        l->backend->ops->restore(l->backend->shared, &l->check, &past);
}

void runner_handle_check_timer(struct scheduled_check *l)
{
        if (l->probe == NULL && l->lookup == NULL)
                start_probe(l);
        else if (uv_now(l->runner->loop) < l->deadline_ms)
                set_probe_deadline(l, l->deadline_ms);
        else
                handle_probe_deadline(l);
}

void runner_free_check(struct scheduled_check *l)
{
        struct probe_result unwanted = {0};

        if (l == NULL)
                return;
        if (l->lookup != NULL)
                l->runner->resolver->cancel(l->lookup);
        if (l->probe != NULL)
                l->backend->ops->abort(l->probe, &unwanted);
        if (l->backend != NULL && l->backend->ops->remove_check != NULL)
                l->backend->ops->remove_check(l->backend->shared, &l->check);
        timer_heap_remove(&l->runner->timers, &l->timer);
        config_check_destroy(&l->check);
        free(l->addresses);
        free((char *)l->outcome.message);
        free(l);
}
