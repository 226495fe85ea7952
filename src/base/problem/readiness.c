/* Decides when a readiness check runs, and when its result is reported as a problem. */
#include "base/problem/readiness.h"

#include "base/problem/types.h"
#include "base/text.h"

#include <stdarg.h>

#define FAILURES_TO_CONFIRM      2
#define CONFIRMATION_PROBE_DELAY span_s(2)
#define DEFAULT_RETRY_INTERVAL   span_s(5)
/* If a probe's result is overdue by this much, an earlier success no longer counts and the state is
 * unknown. */
#define RESULT_OVERDUE_AFTER span_s(10)
/* If a probe's result is overdue by this much, the missing result is reported as a confirmed problem. */
#define PROBE_HANG_TIMEOUT span_s(30)

static span next_probe_delay(const struct readiness_check *c)
{
        if (c->failures == 0)
                return c->interval;
        if (c->failures < FAILURES_TO_CONFIRM)
                return CONFIRMATION_PROBE_DELAY;
        return c->retry_interval.us ? c->retry_interval : DEFAULT_RETRY_INTERVAL;
}

bool readiness_begin_if_due(struct readiness_check *c, const struct problem_sink *to)
{
        if (c->running || (c->has_result && c->recheck_generation == to->recheck_generation &&
                           !instant_reached(to->now, instant_add(c->result_at, next_probe_delay(c)))))
                return false;
        c->running = true;
        c->started = to->now;
        c->recheck_generation = to->recheck_generation;
        return true;
}

static void record_result(struct readiness_check *c, instant now, unsigned failures)
{
        c->running = false;
        c->has_result = true;
        c->result_at = now;
        c->failures = failures;
}

void readiness_record_success(struct readiness_check *c, instant now)
{
        record_result(c, now, 0);
}

void readiness_record_failure(struct readiness_check *c, instant now, const struct problem_type *type,
                              const char *format, ...)
{
        bool slow = c->running && c->conclusive_after.us &&
                    instant_reached(now, instant_add(c->started, c->conclusive_after));
        va_list args;

        record_result(c, now,
                      slow || c->failures >= FAILURES_TO_CONFIRM ? FAILURES_TO_CONFIRM : c->failures + 1);
        c->type = type;
        va_start(args, format);
        vsnprintf(c->cause, sizeof(c->cause), format, args);
        va_end(args);
        text_trim_partial_utf8(c->cause);
}

void readiness_reset(struct readiness_check *c)
{
        *c = (struct readiness_check){.subject = c->subject,
                                      .interval = c->interval,
                                      .retry_interval = c->retry_interval,
                                      .conclusive_after = c->conclusive_after,
                                      .expected_duration = c->expected_duration};
}

struct problem *readiness_report(const struct readiness_check *c, const struct problem_sink *to)
{
        /* Compute when the next result is expected. A probe that is due but was not started becomes overdue,
         * just like one that hangs. */
        instant expected = c->running      ? instant_add(c->started, c->expected_duration)
                           : c->has_result ? instant_add(c->result_at, next_probe_delay(c))
                                           : to->now;
        bool hangs = instant_reached(to->now, instant_add(expected, PROBE_HANG_TIMEOUT));

        if (c->failures > 0 && (c->failures >= FAILURES_TO_CONFIRM || !hangs)) {
                struct problem *p = problem_raise(to, c->type, "%s", c->cause);
                p->confirmed &= c->failures >= FAILURES_TO_CONFIRM;
                return p;
        }
        if (!c->has_result || instant_reached(to->now, instant_add(expected, RESULT_OVERDUE_AFTER))) {
                struct problem *p = problem_raise(
                        to, &problem_readiness_unknown, "the self-test of %s has %s", c->subject,
                        hangs ? "returned no result for more than 30 s" : "not returned a result yet");
                p->confirmed = hangs;
                if (!hangs)
                        problem_set_remedy(
                                p,
                                "no action is needed yet; haven waits 30 s for the result before it reports a problem");
        }
        return nullptr;
}
