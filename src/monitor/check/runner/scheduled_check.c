/* Runs one check in haven-checker: schedules its probes, resolves its host name, tries each address, enforces
 * the timeout and updates the check's state. */
#include "monitor/check/runner/runner.h"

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
/* Delay before the probe that confirms a timeout, in which an aborted check command can exit. */
#define CONFIRMATION_DELAY_MS 250
#define MAINTENANCE_MAX       span_s(600) /* How long a check may be down for announced maintenance. */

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
static uint64_t latest_start_time(const struct scheduled_check *sc)
{
        span interval = sc->on_schedule ? sc->check.interval : span_min(sc->check.quick, sc->check.interval);
        uint64_t slack = to_nonzero_ms(interval) / PROBE_START_SLACK_DIVISOR;

        return sc->start_ms + (slack < PROBE_START_SLACK_MAX_MS ? slack : PROBE_START_SLACK_MAX_MS);
}

int runner_schedule_first_probe(struct scheduled_check *sc)
{
        struct runner *r = sc->runner;
        uint64_t spread = (uint64_t)span_to_ms(span_min(sc->check.interval, span_ms(FIRST_PROBE_SPREAD_MS)));

        sc->start_ms = uv_now(r->loop) + ((uint64_t)sc->phase * spread >> 32);
        return timer_heap_add(&r->timers, &sc->timer, sc->start_ms, latest_start_time(sc));
}

/* Returns true if the state of the check may be about to change: the state is unknown, or the latest probe
 * contradicts it. */
static bool is_state_unsettled(const struct scheduled_check *sc)
{
        bool worked = (sc->health.history & 1) != 0;

        switch (sc->health.state) {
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
static void choose_next_probe_time(struct scheduled_check *sc)
{
        uint64_t interval = to_nonzero_ms(sc->check.interval), quick = to_nonzero_ms(sc->check.quick);
        uint64_t place = (uint64_t)sc->phase * interval >> 32;
        uint64_t now = uv_now(sc->runner->loop);
        uint64_t next = sc->start_ms + (sc->on_schedule ? interval - interval / 8 : 1);

        if (quick < interval && is_state_unsettled(sc)) {
                sc->start_ms += quick;
                if (sc->start_ms <= now)
                        sc->start_ms += (now - sc->start_ms) / quick * quick + quick;
                sc->on_schedule = false;
                return;
        }
        if (next <= now)
                next = now + 1;
        sc->start_ms = (next + interval - 1 - place) / interval * interval + place;
        sc->on_schedule = true;
}

static void set_outcome_message(struct scheduled_check *sc, const char *message)
{
        const char *before = sc->outcome.message == nullptr ? "" : sc->outcome.message;

        if (strcmp(before, message) == 0)
                return;
        free((char *)sc->outcome.message);
        sc->outcome.message = message[0] == '\0' ? nullptr : strdup(message);
        sc->message_changed = true;
}

static void update_failure_count(struct scheduled_check *sc, enum probe_status finding)
{
        switch (finding) {
        case PROBE_SUCCEEDED: sc->outcome.failures = 0; break;
        case PROBE_FAILED: sc->outcome.failures += sc->outcome.failures < CONSECUTIVE_FAILURES_MAX; break;
        case PROBE_INCONCLUSIVE: break;
        }
}

/* Returns true if the probe's result must be discarded and the probe repeated. That is the case if the probe
 * failed while this process was paused for a quarter of the timeout, and of the probe's duration. The pause may have caused the
 * failure: the service may have responded in time and then closed the connection. A probe is repeated only
 * once, so that a machine that pauses constantly still produces results. */
static bool should_retry_after_stall(struct scheduled_check *sc, enum probe_status finding, span took)
{
        uint64_t lost = runner_stalled_ms(sc->runner) - sc->stalled_ms;

        sc->repeated = finding == PROBE_FAILED && !sc->repeated &&
                       lost * WAKEUPS_PER_TIMEOUT >= to_nonzero_ms(span_max(sc->check.timeout, took));
        return sc->repeated;
}

static void schedule_extra_probe(struct scheduled_check *sc, uint64_t delay_ms)
{
        uint64_t interval = to_nonzero_ms(sc->check.interval);

        sc->start_ms = uv_now(sc->runner->loop) + (interval < delay_ms ? interval : delay_ms);
        sc->on_schedule = false;
        timer_heap_reschedule(&sc->runner->timers, &sc->timer, sc->start_ms, latest_start_time(sc));
}

/* Aborts the probe, if there is one, and discards its result. */
static void drop_probe(struct scheduled_check *sc, struct probe **probe)
{
        if (*probe != nullptr)
                sc->backend->ops->abort(*probe, &(struct probe_result){0});
        *probe = nullptr;
}

/* Returns how many results a probe counts for. A patient probe also counts for those that were skipped during
 * it, so that patience is granted once, and not `fall` times. One request alone never makes a check down. */
static int weigh_probe(const struct scheduled_check *sc, enum probe_status finding, bool timed_out, span took)
{
        int64_t n = timed_out ? config_check_time_limit(&sc->check).us : took.us;
        int most = finding == PROBE_SUCCEEDED     ? sc->check.rise
                   : timed_out && sc->tried_twice ? sc->check.fall
                                                  : sc->check.fall - 1 - sc->outcome.failures;

        n /= span_min(sc->check.quick, sc->check.interval).us;
        if (!sc->check.patient || sc->confirming || finding == PROBE_INCONCLUSIVE || n < 1 || most < 1)
                return 1;
        return n < most ? (int)n : most;
}

/* Returns the check's condition after a probe whose result has been counted. */
static enum check_condition next_condition(const struct scheduled_check *sc, bool timed_out)
{
        enum check_condition before = sc->outcome.condition;

        if (sc->maintenance_left > 0 &&
            (sc->health.state != CHECK_STATE_DOWN ||
             instant_before(sc->probed_at, instant_add(sc->health.since, MAINTENANCE_MAX))))
                return CONDITION_MAINTENANCE;
        if (!sc->check.patient)
                return CONDITION_NORMAL;
        if (timed_out)
                return before == CONDITION_MAINTENANCE ? CONDITION_NORMAL : before;
        if (sc->outcome.duration.us <= sc->check.timeout.us)
                return CONDITION_NORMAL;
        return sc->may_stall && before != CONDITION_NORMAL ? CONDITION_OVERDUE : CONDITION_SLOW;
}

static void handle_probe_result(struct scheduled_check *sc, const struct probe_result *result)
{
        enum probe_status finding = reason_to_probe_status(result->reason);
        /* Replace a negative value with 0. The value can come from an untrusted server, and haven-core
         * rejects a report with a negative `detail`. */
        int detail = result->detail > 0 ? result->detail : 0;
        bool changed = false;
        bool timed_out = finding == PROBE_FAILED && uv_now(sc->runner->loop) >= sc->timeout_ms;
        span took = span_between(sc->started_at, runner_now(sc->runner));
        enum check_condition before = sc->outcome.condition;

        sc->probe = nullptr;
        drop_probe(sc, &sc->second_probe);
        free(sc->addresses);
        sc->addresses = nullptr;
        if (should_retry_after_stall(sc, finding, sc->check.patient ? took : SPAN_ZERO)) {
                schedule_extra_probe(sc, STALL_RETRY_DELAY_MS);
                return;
        }
        sc->probed_at = runner_now(sc->runner);
        for (int n = weigh_probe(sc, finding, timed_out, took); n > 0; n--) {
                changed |= check_health_update(&sc->health, sc->check.rise, sc->check.fall, finding,
                                               sc->probed_at);
                update_failure_count(sc, finding);
                sc->maintenance_left -= finding == PROBE_FAILED && sc->maintenance_left > 0;
        }
        if (result->announces_maintenance)
                sc->maintenance_left = sc->check.fall;
        else if (finding == PROBE_SUCCEEDED && sc->health.state == CHECK_STATE_UP)
                sc->maintenance_left = 0;
        changed |= result->reason != sc->outcome.reason || detail != sc->outcome.detail ||
                   result->trap_at.us != sc->outcome.trap_at.us ||
                   sc->health.inconclusive_count == sc->check.fall;
        set_outcome_message(sc, result->message);
        sc->outcome.reason = result->reason;
        sc->outcome.detail = detail;
        sc->outcome.trap_at = result->trap_at;
        sc->outcome.duration = took;
        sc->outcome.condition = next_condition(sc, timed_out);
        runner_report_result(sc, changed || sc->outcome.condition != before);
        sc->confirming = sc->check.patient && timed_out && !sc->confirming &&
                         sc->health.state != CHECK_STATE_DOWN && sc->check.quick.us <= CHECK_PATIENCE.us;
        if (sc->confirming) {
                schedule_extra_probe(sc, CONFIRMATION_DELAY_MS);
                return;
        }
        choose_next_probe_time(sc);
        timer_heap_reschedule(&sc->runner->timers, &sc->timer, sc->start_ms, latest_start_time(sc));
}

static void handle_probe_error(struct scheduled_check *sc, int error)
{
        struct probe_result result = {.reason = reason_from_errno(-error, false), .detail = -error};

        if (sc->check.socket != nullptr)
                probe_set_unix_error(&result, -error);
        handle_probe_result(sc, &result);
}

/* Makes the check use the given implementation of its check type. The implementation is initialized when the
 * first check uses it. */
static int attach_backend(struct scheduled_check *sc, const struct probe_ops *ops)
{
        struct runner *r = sc->runner;
        struct probe_backend backend = {.ops = ops};
        int e = 0;

        for (size_t i = 0; i < r->backend_count; i++)
                if (r->backend[i].ops == ops) {
                        sc->backend = &r->backend[i];
                        return 0;
                }
        if (ops->open != nullptr)
                e = ops->open(&r->context, &backend.shared);
        if (e != 0)
                return e;
        assert(r->backend_count < sizeof(r->backend) / sizeof(r->backend[0]));
        r->backend[r->backend_count] = backend;
        sc->backend = &r->backend[r->backend_count++];
        return 0;
}

static int ensure_probe_backend_loaded(struct scheduled_check *sc)
{
        const struct probe_ops *ops;
        int e;

        if (sc->backend != nullptr)
                return 0;
        e = probe_find_ops(&sc->check, sc->runner->context.directory, &ops);
        return e != 0 ? e : attach_backend(sc, ops);
}

static int switch_to_plugin_backend(struct scheduled_check *sc)
{
        const struct probe_ops *ops;
        int e = probe_find_plugin_ops(&sc->check, sc->runner->context.directory, &ops);

        return e != 0 ? e : attach_backend(sc, ops);
}

static void on_probe_done(void *user, const struct probe_result *result);

static int start_backend_probe(struct scheduled_check *sc)
{
        return sc->backend->ops->start(sc->backend->shared, &sc->runner->context, &sc->check, on_probe_done,
                                       sc, &sc->probe);
}

/* Sets the time `end` at which the probe times out or tries the host's next address. The timer may fire
 * earlier, after 1/WAKEUPS_PER_TIMEOUT of the check's timeout, so that a pause of this process is noticed.
 * runner_handle_check_timer() then sets the timer again until `end` is reached. */
static void set_probe_deadline(struct scheduled_check *sc, uint64_t end)
{
        uint64_t part = uv_now(sc->runner->loop) + to_nonzero_ms(sc->check.timeout) / WAKEUPS_PER_TIMEOUT + 1;
        uint64_t at = part < end ? part : end;

        sc->deadline_ms = end;
        timer_heap_reschedule(&sc->runner->timers, &sc->timer, at, at);
}

/* Starts a probe of the host's next address. The remaining time, but no more than `timeout`, is divided equally
 * among the addresses that have not been tried yet. All but the last one must connect within their share. */
static int probe_next_address(struct scheduled_check *sc)
{
        struct host_addresses *a = sc->addresses;
        uint64_t now = uv_now(sc->runner->loop), end = sc->timeout_ms,
                 most = to_nonzero_ms(sc->check.timeout);

        sc->check.ip = a->ip[a->next++];
        if (now < end && a->next < a->count && sc->backend->ops->is_connecting != nullptr)
                end = now + (end - now < most ? end - now : most) / (a->count - a->next + 1);
        set_probe_deadline(sc, end);
        return start_backend_probe(sc);
}

/* Starts a probe of the host's next address if the failure `result` means that the current address could not be
 * connected to. Returns true if such a probe is now running, and false if `result` is the final result. */
static bool retry_with_next_address(struct scheduled_check *sc, const struct probe_result *result)
{
        struct probe_result failure = *result;

        while (sc->addresses != nullptr && sc->addresses->next < sc->addresses->count) {
                int r;

                if (failure.reason != REASON_REFUSED && failure.reason != REASON_UNREACHABLE &&
                    failure.reason != REASON_CONNECT_TIMEOUT &&
                    !(failure.reason == REASON_LOCAL_ERROR && failure.detail == EADDRNOTAVAIL))
                        return false;
                r = probe_next_address(sc);
                if (r == 0)
                        return true;
                failure = (struct probe_result){.reason = reason_from_errno(-r, false), .detail = -r};
        }
        return false;
}

static void on_probe_done(void *user, const struct probe_result *result)
{
        struct scheduled_check *sc = user;
        int e;

        sc->probe = nullptr;
        if (!result->needs_plugin) {
                if (!retry_with_next_address(sc, result))
                        handle_probe_result(sc, result);
                return;
        }
        drop_probe(sc, &sc->second_probe);
        e = switch_to_plugin_backend(sc);
        if (e == 0)
                e = start_backend_probe(sc); /* Retry within the remaining timeout. */
        if (e != 0)
                handle_probe_error(sc, e);
}

static void abort_timed_out_probe(struct scheduled_check *sc)
{
        struct probe_result result = {.reason = REASON_LOOKUP_TIMEOUT};

        if (sc->lookup != nullptr) {
                sc->runner->resolver->cancel(sc->lookup);
                sc->lookup = nullptr;
        } else {
                result.reason = REASON_RESPONSE_TIMEOUT;
                sc->backend->ops->abort(sc->probe, &result);
        }
        handle_probe_result(sc, &result);
}

/* Handles a probe that has reached its deadline. If the check's whole timeout has passed, the probe fails.
 * Otherwise the host has several addresses, and only the current one has used up its share of the time. A
 * probe that is still connecting then moves on to the next address, and one that is already connected gets
 * the rest of the timeout. */
static void handle_probe_deadline(struct scheduled_check *sc)
{
        if (uv_now(sc->runner->loop) >= sc->timeout_ms) {
                abort_timed_out_probe(sc);
        } else if (sc->backend->ops->is_connecting != nullptr && sc->backend->ops->is_connecting(sc->probe)) {
                drop_probe(sc, &sc->probe);
                on_probe_done(sc, &(struct probe_result){.reason = REASON_CONNECT_TIMEOUT});
        } else {
                set_probe_deadline(sc, sc->timeout_ms);
        }
}

/* Continues the probe after the host name lookup, within the remaining timeout. */
static void on_host_resolved(void *user, const struct ip *ip, size_t count,
                             const struct probe_result *failure)
{
        struct scheduled_check *sc = user;
        int e;

        sc->lookup = nullptr;
        if (count == 0) {
                handle_probe_result(sc, failure);
                return;
        }
        sc->check.ip = ip[0];
        /* If the allocation fails, the probe continues with the first address only. */
        sc->addresses = count == 1 ? nullptr : calloc(1, sizeof(*sc->addresses));
        if (sc->addresses == nullptr) {
                e = start_backend_probe(sc);
        } else {
                sc->addresses->count = count;
                memcpy(sc->addresses->ip, ip, count * sizeof(*ip));
                e = probe_next_address(sc);
        }
        if (e != 0)
                on_probe_done(sc,
                              &(struct probe_result){.reason = reason_from_errno(-e, false), .detail = -e});
}

static int start_host_lookup(struct scheduled_check *sc)
{
        struct runner *r = sc->runner;

        if (r->resolver == nullptr) {
                int e = lookup_load_resolver(r->context.directory, &r->resolver);
                if (e != 0)
                        return e;
        }
        assert(r->resolver != nullptr);
        return r->resolver->start(r->loop, sc->check.host, sc->check.source.family,
                                  config_check_time_limit(&sc->check), on_host_resolved, sc, &sc->lookup);
}

static void start_probe(struct scheduled_check *sc)
{
        struct runner *r = sc->runner;
        span limit = sc->confirming ? sc->check.timeout : config_check_time_limit(&sc->check);
        int e = ensure_probe_backend_loaded(sc);

        sc->started_at = runner_now(r);
        sc->stalled_ms = runner_stalled_ms(r);
        sc->timeout_ms = uv_now(r->loop) + (uint64_t)span_to_ms(limit);
        sc->may_stall = sc->check.patient && sc->outcome.condition == CONDITION_NORMAL &&
                        sc->health.state != CHECK_STATE_DOWN;
        sc->tried_twice = false;
        set_probe_deadline(sc, sc->timeout_ms);
        if (e == 0)
                e = sc->check.host != nullptr ? start_host_lookup(sc) : start_backend_probe(sc);
        if (e != 0)
                handle_probe_error(sc, e);
}

void runner_restore_trap(struct scheduled_check *sc, const struct checker_packet *p)
{
        struct probe_result past = {.trap_at = p->outcome.trap_at, .detail = p->outcome.detail};

        if (past.trap_at.us == 0 || ensure_probe_backend_loaded(sc) != 0 ||
            sc->backend->ops->restore == nullptr)
                return;
        text_copy(past.message, sizeof(past.message), p->message);
        sc->backend->ops->restore(sc->backend->shared, &sc->check, &past);
}

static void on_second_probe_done(void *user, const struct probe_result *result)
{
        struct scheduled_check *sc = user;

        sc->second_probe = nullptr;
        if (result->needs_plugin || reason_to_probe_status(result->reason) != PROBE_SUCCEEDED)
                return;
        drop_probe(sc, &sc->probe);
        handle_probe_result(sc, result);
}

/* Reports a patient probe as overdue and then as stalled, which lets haven-core prefer a healthy alternative.
 * It stalls when `fall` probes without patience would have timed out. */
static void watch_patient_probe(struct scheduled_check *sc)
{
        struct runner *r = sc->runner;
        const struct probe_ops *ops = sc->backend->ops;
        int64_t timeout = sc->check.timeout.us, quick = span_min(sc->check.quick, sc->check.interval).us;
        int64_t stall = timeout + (sc->check.fall - 1) * (timeout / quick + 1) * quick;
        int64_t waited = span_between(sc->started_at, runner_now(r)).us -
                         (int64_t)(runner_stalled_ms(r) - sc->stalled_ms) * 1000;

        if (sc->outcome.condition == CONDITION_NORMAL && waited >= timeout && waited >= stall / 2) {
                sc->outcome.condition = CONDITION_OVERDUE;
                sc->tried_twice = sc->probe != nullptr && !ops->runs_alone &&
                                  ops->start(sc->backend->shared, &r->context, &sc->check,
                                             on_second_probe_done, sc, &sc->second_probe) == 0;
        } else if (sc->outcome.condition == CONDITION_OVERDUE && waited >= stall) {
                bool unreached = sc->probe != nullptr && ops->is_connecting != nullptr &&
                                 ops->is_connecting(sc->probe);
                sc->outcome.condition = unreached ? CONDITION_UNREACHED : CONDITION_STALLED;
        } else {
                return;
        }
        sc->probed_at = runner_now(r);
        runner_report_result(sc, true);
}

void runner_handle_check_timer(struct scheduled_check *sc)
{
        if (sc->probe == nullptr && sc->lookup == nullptr) {
                start_probe(sc);
        } else if (uv_now(sc->runner->loop) < sc->deadline_ms) {
                if (sc->may_stall)
                        watch_patient_probe(sc);
                set_probe_deadline(sc, sc->deadline_ms);
        } else {
                handle_probe_deadline(sc);
        }
}

void runner_free_check(struct scheduled_check *sc)
{
        if (sc == nullptr)
                return;
        if (sc->lookup != nullptr)
                sc->runner->resolver->cancel(sc->lookup);
        drop_probe(sc, &sc->probe);
        drop_probe(sc, &sc->second_probe);
        if (sc->backend != nullptr && sc->backend->ops->remove_check != nullptr)
                sc->backend->ops->remove_check(sc->backend->shared, &sc->check);
        timer_heap_remove(&sc->runner->timers, &sc->timer);
        config_check_destroy(&sc->check);
        free(sc->addresses);
        free((char *)sc->outcome.message);
        free(sc);
}
