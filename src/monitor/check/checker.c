/* The haven-core side of the health checks. It supervises the haven-checker process, sends it the check
 * definitions and passes its reports to the caller. */
#include "monitor/check/checker_internal.h"

#include "base/duration.h"
#include "base/handle.h"
#include "base/log.h"
#include "base/redact.h"
#include "base/text.h"
#include "base/child/environment.h"
#include "monitor/check/protocol.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* haven-checker is killed as hung if it sends no packet for this many timer ticks (CHECKER_TICK_MS). */
#define SILENT_TICKS_MAX 4
#define LEAVE_MS         1000 /* Time that the process has to exit after its socket is closed. */
#define CHECKS_IN_A_TURN 64

#define BACKOFF                                                                                              \
        ((struct supervised_backoff){.first = span_ms(100), .max = span_s(10), .reset_after = span_s(60)})

static void on_timer(uv_timer_t *timer);
static void checker_settle(struct checker *c);

static void past_free(struct outcome *past)
{
        if (past != NULL)
                free((char *)past->said);
        free(past);
}

/* Stores the last trap message. If allocation fails, the previous message is kept. */
static void set_past(struct wanted *w, instant told, int detail, const char *said)
{
        struct outcome *past = calloc(1, sizeof(*past));

        if (past == NULL)
                return;
        past->told = told;
        past->detail = detail;
        past->said = said == NULL ? NULL : strdup(said);
        past_free(w->past);
        w->past = past;
}

static void wanted_free(struct wanted *w)
{
        if (w == NULL)
                return;
        free((char *)w->outcome.said);
        past_free(w->past);
        free(w->target);
        free(w->check);
        free(w);
}

static void set_outcome(struct wanted *w, const struct outcome *o, const char *said)
{
        free((char *)w->outcome.said);
        w->outcome = *o;
        w->outcome.said = said == NULL || said[0] == '\0' ? NULL : strdup(said);
}

static void fill_result(const struct wanted *w, bool changed, struct check_result *ret_result,
                        char text[static REASON_TEXT])
{
        *ret_result = (struct check_result){.state = w->verdict.state,
                                            .changed = changed,
                                            .blind = w->verdict.state == VERDICT_UNKNOWN &&
                                                     w->verdict.blind >= w->fall,
                                            .since = w->verdict.since,
                                            .at = w->at,
                                            .reason = w->outcome.reason,
                                            .detail = w->outcome.detail,
                                            .took = w->outcome.took,
                                            .told = w->outcome.told,
                                            .failures = w->outcome.failures,
                                            .said = w->outcome.said,
                                            .text = outcome_format(&w->outcome, w->target, w->timeout, text)};
}

static void give_result(struct checker *c, const struct wanted *w, bool changed)
{
        struct check_result result;
        char text[REASON_TEXT];

        if (changed)
                saved_due(c);
        fill_result(w, changed, &result, text);
        c->on_result(c->user, w->id, &result);
}

static void forget_stopping(struct checker *c)
{
        struct wanted *w;

        for (uint32_t id = 0; (w = table_next(&c->stopping, &id)) != NULL;)
                wanted_free(table_take(&c->stopping, id));
}

/* Sets all checks to unknown because no process runs them. The next process starts without their history. */
static void all_unknown(struct checker *c, int error)
{
        bool hopeless = supervised_next_delay(&c->helper).us == BACKOFF.max.us;
        instant now = instant_now();
        struct wanted *w;

        for (uint32_t id = 0; (w = table_next(&c->wanted, &id)) != NULL; id++) {
                bool changed = w->verdict.state != VERDICT_UNKNOWN;
                bool said = w->outcome.reason == REASON_NO_CHECKER && w->outcome.detail == error &&
                            (!hopeless || w->verdict.blind >= w->fall);

                w->verdict = changed ? verdict_new(now) : verdict_new(w->verdict.since);
                w->verdict.blind = hopeless ? VERDICT_RUN_MAX : 0;
                set_outcome(w, &(struct outcome){.reason = REASON_NO_CHECKER, .detail = error}, NULL);
                w->told = w->there = false;
                if (changed || !said)
                        give_result(c, w, changed);
        }
        c->untold = 0;
}

/* Handles a process that has exited or could not be started: logs the error and schedules a restart. */
static void process_lost(struct checker *c, const char *why, int error)
{
        char wait[DURATION_TEXT];
        span delay = supervised_restart_later(&c->helper);

        log_error(
                "checker: %s; haven restarts the haven-checker process in %s; until then, health check results are unknown",
                why, duration_readable(delay, wait));
        uv_timer_stop(c->timer);
        forget_stopping(c);
        all_unknown(c, error);
}

static void not_run(struct checker *c, int error)
{
        char why[700];

        snprintf(why, sizeof(why), "cannot run %s: %s", c->program, strerror(error));
        process_lost(c, why, error);
}

static void on_child_exit(void *user, int status)
{
        struct checker *c = user;
        char how[CHILD_STATUS_TEXT], why[CHILD_STATUS_TEXT + 32];

        if (child_status_error(status)) {
                not_run(c, child_status_error(status));
                return;
        }
        snprintf(why, sizeof(why), "haven-checker exited (%s)", child_status_format(status, how));
        process_lost(c, why, 0);
}

static void process_kill(struct checker *c, const char *why)
{
        supervised_stop(&c->helper, 0);
        process_lost(c, why, 0);
}

static void process_start(struct checker *c)
{
        char *argv[] = {c->program, c->owner != NULL ? CHECKER_AS_USERS : NULL, NULL};
        char *environment[] = {CHILD_PATH_VARIABLE, NULL};
        struct child_setup setup = {.argv = argv, .environment = environment, .stdin_fd = -1};
        int r = supervised_start(&c->helper, &setup);

        if (r != 0) {
                not_run(c, -r);
                return;
        }
        c->untold = 0;
        c->silent_ticks = 0;
        uv_timer_start(c->timer, on_timer, c->tick_ms, c->tick_ms);
        supervised_poll_writable(&c->helper, true);
}

static void on_timer(uv_timer_t *timer)
{
        struct checker *c = timer->data;

        if (++c->silent_ticks >= SILENT_TICKS_MAX)
                process_kill(c, "haven-checker hung and was killed");
        else
                saved_renew(c);
}

static void on_restart(void *user)
{
        checker_settle(user);
}

/* Sends a packet. Returns false if the socket is full or broken. A broken socket is handled when the exit of
 * the process is reported. */
static bool tell(struct checker *c, const struct packet *p)
{
        uint8_t bytes[PACKET_MAX];
        size_t n = checker_packet_encode(p, bytes);

        return supervised_send(&c->helper, bytes, n) == 0;
}

/* Sends the pending STOP and START packets. Returns true if all were sent. */
static bool tell_all(struct checker *c)
{
        struct wanted *w;

        for (uint32_t id = 0; (w = table_next(&c->stopping, &id)) != NULL;) {
                struct packet p = {.type = PACKET_STOP, .id = id};

                if (!tell(c, &p))
                        return false;
                wanted_free(table_take(&c->stopping, id));
        }
        for (; (w = table_next(&c->wanted, &c->untold)) != NULL; c->untold++) {
                struct packet p = {.type = PACKET_START,
                                   .id = w->id,
                                   .generation = w->generation,
                                   .verdict = w->verdict,
                                   .count = w->count,
                                   .check = w->check,
                                   .check_size = w->check_size};

                if (w->told)
                        continue;
                if (w->past != NULL)
                        p.outcome = *w->past;
                if (w->past != NULL && w->past->said != NULL)
                        text_copy(p.said, sizeof(p.said), w->past->said);
                p.outcome.failures = w->outcome.failures;
                if (!tell(c, &p))
                        return false;
                w->told = w->there = true;
        }
        c->untold = UINT32_MAX;
        return true;
}

/* Starts or stops the process as needed, and arranges for pending packets to be sent. */
static void checker_settle(struct checker *c)
{
        if (c->wanted.count == 0) {
                forget_stopping(c);
                supervised_stop(&c->helper, LEAVE_MS); /* haven-checker exits on EOF. */
                supervised_cancel_restart(&c->helper);
                uv_timer_stop(c->timer);
                return;
        }
        if (c->helper.running)
                supervised_poll_writable(&c->helper, true);
        else if (supervised_may_start(&c->helper))
                process_start(c);
}

static bool report_possible(const struct packet *p, instant now)
{
        for (size_t i = 0; i < p->steady_count; i++)
                if (!instant_reached(now, p->steady[i].at))
                        return false;
        switch (p->type) {
        case PACKET_BEAT:
        case PACKET_STEADY: return true;
        case PACKET_REPORT:
                return instant_reached(now, p->at) && instant_reached(now, p->outcome.told) &&
                       instant_reached(p->at, p->verdict.since);
        case PACKET_START:
        case PACKET_STOP: break;
        }
        return false;
}

static void take_report(struct checker *c, const struct packet *p)
{
        struct wanted *w = table_find(&c->wanted, p->id);
        bool changed;

        if (w == NULL || w->generation != p->generation)
                return; /* The check has since been stopped or replaced. */
        changed = w->verdict.state != p->verdict.state;
        w->verdict = p->verdict;
        set_outcome(w, &p->outcome, p->said);
        if (p->outcome.told.us != 0)
                set_past(w, p->outcome.told, p->outcome.detail, p->said);
        w->at = p->at;
        give_result(c, w, changed);
}

/* Processes one entry of a batch of "result unchanged" reports. Batches are sent with a delay, so the entry
 * is ignored if a newer report for the check has already arrived, or if the check has been replaced. */
static void take_steady(struct checker *c, const struct steady *s)
{
        struct wanted *w = table_find(&c->wanted, s->id);

        if (w == NULL || w->generation != s->generation || instant_before(s->at, w->at))
                return;
        w->at = s->at;
        w->outcome.took = s->took;
        give_result(c, w, false);
}

/* Processes a packet and returns the number of checks that it covers, at least 1. */
static int take_packet(struct checker *c, unsigned connection, const struct packet *p)
{
        if (p->type == PACKET_REPORT)
                take_report(c, p);
        for (size_t i = 0; i < p->steady_count && c->helper.generation == connection; i++)
                take_steady(c, &p->steady[i]);
        return p->steady_count > 0 ? (int)p->steady_count : 1;
}

static void on_socket(void *user, int events)
{
        struct checker *c = user;
        unsigned connection = c->helper.generation;
        uint8_t bytes[PACKET_MAX];
        struct packet p;

        if ((events & UV_WRITABLE) != 0 && tell_all(c))
                supervised_poll_writable(&c->helper, false);
        for (int checks = 0; checks < CHECKS_IN_A_TURN;) {
                size_t n = supervised_receive(&c->helper, bytes, sizeof(bytes), 0);

                if (n == 0)
                        return;
                if (checker_packet_decode(bytes, n, &p) != 0 || !report_possible(&p, instant_now())) {
                        process_kill(
                                c,
                                "the health check process haven-checker sent an invalid report and was killed");
                        return;
                }
                c->silent_ticks = 0;
                if (p.type == PACKET_REPORT)
                        redact(p.said);
                checks += take_packet(c, connection, &p);
                if (c->helper.generation != connection)
                        return; /* `on_result` has stopped the last check. */
        }
}

int checker_new(uv_loop_t *loop, const char *program, check_result_fn *on_result, void *user,
                struct checker **ret_checker)
{
        struct checker *c = calloc(1, sizeof(*c));
        const struct supervised_setup helper = {.loop = loop,
                                                .backoff = BACKOFF,
                                                .child_socket_nonblocking = true,
                                                .on_socket = on_socket,
                                                .on_exit = on_child_exit,
                                                .on_restart = on_restart,
                                                .user = c};

        if (c == NULL)
                return -ENOMEM;
        c->timer = calloc(1, sizeof(*c->timer));
        c->keep_timer = calloc(1, sizeof(*c->keep_timer));
        if (c->timer == NULL || c->keep_timer == NULL ||
            !text_copy(c->program, sizeof(c->program), program) ||
            supervised_init(&c->helper, &helper) != 0) {
                free(c->timer);
                free(c->keep_timer);
                free(c);
                return -ENOMEM;
        }
        uv_timer_init(loop, c->timer);
        uv_timer_init(loop, c->keep_timer);
        c->timer->data = c->keep_timer->data = c;
        c->loop = loop;
        c->tick_ms = CHECKER_TICK_MS;
        c->on_result = on_result;
        c->user = user;
        c->untold = UINT32_MAX;
        *ret_checker = c;
        return 0;
}

void checker_free(struct checker *c)
{
        struct wanted *w;

        if (c == NULL)
                return;
        if (uv_is_active((uv_handle_t *)c->keep_timer))
                checker_save(c, c->keep_path);
        checker_free(c->as_users);
        for (uint32_t id = 0; (w = table_next(&c->wanted, &id)) != NULL;)
                wanted_free(table_take(&c->wanted, id));
        supervised_stop(&c->helper, 0);
        checker_settle(c);
        supervised_done(&c->helper);
        saved_free(c);
        table_done(&c->wanted);
        table_done(&c->stopping);
        uv_close((uv_handle_t *)c->timer, loop_free_handle);
        uv_close((uv_handle_t *)c->keep_timer, loop_free_handle);
        free(c);
}

/* Computes the 64-bit FNV-1a hash of the definition without its timing settings. */
uint64_t wanted_identity(const struct wanted *w)
{
        uint64_t hash = 14695981039346656037U;

        for (size_t i = w->rhythm_size; i < w->check_size; i++)
                hash = (hash ^ w->check[i]) * 1099511628211U;
        return hash;
}

static bool same_identity(const struct wanted *a, const struct wanted *b)
{
        size_t n = a->check_size - a->rhythm_size;

        return n == b->check_size - b->rhythm_size &&
               memcmp(a->check + a->rhythm_size, b->check + b->rhythm_size, n) == 0;
}

static bool same_rhythm(const struct wanted *a, const struct wanted *b)
{
        return a->rhythm_size == b->rhythm_size && memcmp(a->check, b->check, a->rhythm_size) == 0;
}

static int wanted_new(uint32_t id, const struct config_check *check, struct wanted **ret_wanted)
{
        uint8_t bytes[CHECK_BYTES_MAX];
        char target[CHECK_TARGET];
        struct wanted *w;
        size_t rhythm;
        int n = check_encode(check, bytes, &rhythm);

        if (n < 0)
                return n;
        if (check->rise < 1 || check->rise > VERDICT_RUN_MAX || check->fall < 1 ||
            check->fall > VERDICT_RUN_MAX)
                return -EINVAL;
        w = calloc(1, sizeof(*w));
        if (w == NULL)
                return -ENOMEM;
        w->id = id;
        w->check = malloc((size_t)n);
        w->target = strdup(check_target(check, target));
        if (w->check == NULL || w->target == NULL) {
                wanted_free(w);
                return -ENOMEM;
        }
        memcpy(w->check, bytes, (size_t)n);
        w->check_size = (size_t)n;
        w->rhythm_size = rhythm;
        w->timeout = check->timeout;
        w->fall = check->fall;
        w->outcome.reason = REASON_NOT_YET;
        w->at = INSTANT_LONG_AGO;
        *ret_wanted = w;
        return 0;
}

/* Replaces the check that has the same ID, and keeps that check's state if only the timing differs. */
static int wanted_replace(struct checker *c, struct wanted *w, span interval)
{
        struct wanted *old = table_take(&c->wanted, w->id);
        /* If a STOP packet for this ID is still pending, cancel it. The coming START packet replaces the old
         * check anyway. */
        struct wanted *stopping = table_take(&c->stopping, w->id);

        w->there = stopping != NULL || (old != NULL && old->there);
        w->count = old != NULL ? old->count : 0;
        wanted_free(stopping);
        if (old == NULL) {
                w->verdict = saved_take(c, w, interval);
        } else if (same_identity(old, w)) {
                w->verdict = old->verdict;
                w->outcome = old->outcome;
                w->at = old->at;
                w->past = old->past;
                old->outcome.said = NULL;
                old->past = NULL;
        } else {
                w->verdict = verdict_new(instant_now());
        }
        wanted_free(old);
        return table_put(&c->wanted, w->id, w);
}

/* Schedules a START packet for the check. The check gets a new generation number, which haven-checker repeats
 * in its reports, so that late reports about the previous definition can be recognized and ignored. */
static void tell_again(struct checker *c, struct wanted *w)
{
        w->told = false;
        w->generation = ++c->generations;
        if (w->id < c->untold)
                c->untold = w->id;
        checker_settle(c);
}

static int start_in(struct checker *c, uint32_t id, const struct config_check *check)
{
        struct wanted *w = NULL;
        const struct wanted *old = table_find(&c->wanted, id);
        int r = wanted_new(id, check, &w);

        if (r != 0)
                return r;
        if (old != NULL && same_identity(old, w) && same_rhythm(old, w)) {
                wanted_free(w);
                return 0;
        }
        r = wanted_replace(c, w, check->interval);
        if (r != 0) {
                wanted_free(w);
                return r;
        }
        tell_again(c, w);
        return 0;
}

static void stop_in(struct checker *c, uint32_t id)
{
        struct wanted *w = c == NULL ? NULL : table_take(&c->wanted, id);

        if (w == NULL)
                return;
        /* Rewrite the file of saved states without this check. Its state would be wrong later, because
         * another node may run the check in the meantime. */
        saved_due(c);
        /* Queue a STOP packet only if a running haven-checker knows the check. If `stopping` has no room, the
         * packet is omitted. That is safe, because reports about a stopped check are ignored. */
        if (!c->helper.running || !w->there || table_put(&c->stopping, id, w) != 0)
                wanted_free(w);
        checker_settle(c);
}

int checker_start(struct checker *c, uint32_t id, const struct config_check *check)
{
        bool as_user = check_names_user(check);

        if (as_user && c->as_users == NULL) {
                int r = checker_new(c->loop, c->program, c->on_result, c->user, &c->as_users);
                if (r != 0)
                        return r;
                c->as_users->owner = c;
        }
        stop_in(as_user ? c : c->as_users, id); /* A reload may have added or removed the `user` setting. */
        return start_in(as_user ? c->as_users : c, id, check);
}

void checker_remember(struct checker *c, uint32_t id, instant told, int detail, const char *said)
{
        struct wanted *w = table_find(&c->wanted, id);

        if (w != NULL && !w->told && (w->past == NULL || instant_before(w->past->told, told)))
                set_past(w, told, detail, said);
}

void checker_count(struct checker *c, uint32_t id, int failures)
{
        struct wanted *w = table_find(&c->wanted, id);

        if (w == NULL && c->as_users != NULL)
                checker_count(c->as_users, id, failures);
        if (w == NULL || w->count == failures)
                return;
        w->count = failures;
        if (w->told)
                tell_again(c, w);
}

void checker_stop(struct checker *c, uint32_t id)
{
        stop_in(c, id);
        stop_in(c->as_users, id);
}

bool checker_result(const struct checker *c, uint32_t id, struct check_result *ret_result,
                    char text[static REASON_TEXT])
{
        const struct wanted *w = table_find(&c->wanted, id);

        if (w == NULL)
                return c->as_users != NULL && checker_result(c->as_users, id, ret_result, text);
        fill_result(w, false, ret_result, text);
        return true;
}

int checker_pid(const struct checker *c)
{
        return supervised_pid(&c->helper);
}
