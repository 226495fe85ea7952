/* Detects a hung or failing database server from the reports of haven-data, or from their absence. */
#include "resource/types/database/hang_detector.h"

#include "base/log.h"
#include "base/problem/problem.h"
#include "base/problem/types.h"
#include "base/text.h"

#include <string.h>

#define TIME_PER_TICK_MAX       span_s(1)
#define HANG_SUSPICION_TIME_MAX span_s(10)
/* The shortest time without a report after which haven-data counts as unresponsive. A working haven-data can
 * pause for up to 10 s between its attempts to start the server. */
#define REPORT_TIMEOUT_MIN span_s(15)
/* The time in which a node is certain to have probed its server and reported the result. */
#define PROBE_ROUND span_s(8)
/* The delay of a failover for an error from which an earlier failover has not led away. */
#define REPEATED_ERROR_DELAY span_s(600)

static span hang_timeout(const struct resource *r)
{
        return r->config.status_timeout;
}

static span helper_report_timeout(const struct resource *r)
{
        return span_max(hang_timeout(r), REPORT_TIMEOUT_MIN);
}

static bool is_probe_unsuccessful(const struct data_observed_state *is)
{
        return is->stalled || is->probe_error[0] != '\0';
}

const char *hang_detector_probe_error(const struct resource *r)
{
        const struct data_observed_state *is = &resource_get_replica_view(r)->status;

        return is->probe_error[0] == '\0' ? nullptr : is->probe_error;
}

void hang_detector_on_status(struct hang_detector *h, const struct data_observed_state *is)
{
        h->report_age = SPAN_ZERO;
        h->restarted = false;
        if (!is_probe_unsuccessful(is))
                h->stall_time = SPAN_ZERO;
}

void hang_detector_tick(struct hang_detector *h, const struct resource *r, struct data_helper *process,
                        bool has_alternative)
{
        instant now = instant_now();
        span step = span_min(span_between(h->last_tick, now), TIME_PER_TICK_MAX);
        bool supervised = r->state == RESOURCE_STARTED && hang_timeout(r).us > 0 && !r->maintenance;

        h->last_tick = now;
        if (!data_helper_is_running(process)) {
                h->stall_time = h->report_age = SPAN_ZERO;
                return;
        }
        bool unsuccessful = is_probe_unsuccessful(&resource_get_replica_view(r)->status);
        h->stall_time = unsuccessful ? span_add(h->stall_time, step) : SPAN_ZERO;
        h->alternative_time =
                unsuccessful && has_alternative ? span_add(h->alternative_time, step) : SPAN_ZERO;
        h->serving_time =
                r->state == RESOURCE_STARTED && !unsuccessful ? span_add(h->serving_time, step) : SPAN_ZERO;
        if (h->serving_time.us >= PROBE_ROUND.us)
                h->fatal_error[0] = '\0';
        h->report_age = supervised ? span_add(h->report_age, step) : SPAN_ZERO;
        if (h->restarted || h->report_age.us < helper_report_timeout(r).us || h->stall_time.us > 0)
                return;
        log_warning("%s %s: the helper process haven-data has stopped reporting; restarting it", r->ops->name,
                    r->config.name);
        data_helper_kill(process);
        h->restarted = true;
        h->report_age = SPAN_ZERO;
}

bool hang_detector_suspects_hang(const struct hang_detector *h, const struct resource *r)
{
        span half = {hang_timeout(r).us / 2};
        span limit = half.us > 0 ? span_min(half, HANG_SUSPICION_TIME_MAX) : HANG_SUSPICION_TIME_MAX;

        return h->stall_time.us >= limit.us || (h->restarted && h->report_age.us >= limit.us);
}

bool hang_detector_has_timed_out(const struct hang_detector *h, const struct resource *r)
{
        return hang_timeout(r).us > 0 && (h->stall_time.us >= hang_timeout(r).us ||
                                          (h->restarted && h->report_age.us >= helper_report_timeout(r).us));
}

bool hang_detector_needs_restart(const struct resource *r)
{
        const char *error = hang_detector_probe_error(r);

        /* PostgreSQL's shared memory was removed. The name of the segment is the same in every language. */
        return error != nullptr && strstr(error, "/PostgreSQL.") != nullptr;
}

/* Returns true if this node's primary was killed for the present error, and has not worked since. */
static bool is_error_repeated(const struct hang_detector *h, const struct resource *r)
{
        const char *error = hang_detector_probe_error(r);

        return error != nullptr && strcmp(error, h->fatal_error) == 0 &&
               h->stall_time.us < REPEATED_ERROR_DELAY.us;
}

bool hang_detector_decide_failover(struct hang_detector *h, const struct resource *r)
{
        const char *error = hang_detector_probe_error(r);

        if (!hang_detector_has_timed_out(h, r))
                return false;
        if (error == nullptr)
                return true;
        if ((h->alternative_time.us < PROBE_ROUND.us && !hang_detector_needs_restart(r)) ||
            is_error_repeated(h, r))
                return false;
        text_copy(h->fatal_error, sizeof(h->fatal_error), error);
        return true;
}

void hang_detector_report_problems(const struct hang_detector *h, const struct resource *r,
                                   const struct problem_sink *to)
{
        const char *error = hang_detector_probe_error(r);
        char symptom[DATA_TEXT_SIZE] = "or its disk does not respond";
        const struct problem_type *type =
                error == nullptr ? &problem_data_server_hung : &problem_data_server_refusing;

        if (!hang_detector_suspects_hang(h, r))
                return;
        if (error != nullptr)
                text_format(symptom, sizeof(symptom), "cannot serve clients: %s", error);
        if (!resource_should_be_primary(r)) {
                problem_raise(to, type, "the replica %s", symptom)->disqualifies = true;
                return;
        }
        const char *consequence =
                hang_timeout(r).us == 0 ? "haven does not fail over, because the setting 'hang-timeout' is 0"
                : r->maintenance        ? "haven does not fail over in maintenance mode"
                : is_error_repeated(h, r)
                        ? "haven delays the next failover, because the last one has not helped"
                : hang_detector_needs_restart(r)
                        ? "haven kills the server after the time set by 'hang-timeout'"
                : hang_detector_has_timed_out(h, r) && h->alternative_time.us == 0
                        ? "haven does not kill the server, because no replica can take over"
                        : "a synchronous replica takes over after the time set by 'hang-timeout'";
        problem_raise(to, type, "the primary %s; %s", symptom, consequence)->severity = SEVERITY_SERVICE_DOWN;
}
