/* Detects a hung database server from the reports of haven-data, or from their absence. */
#include "resource/types/database/hang_detector.h"

#include "base/log.h"
#include "base/problem/problem.h"

#define TIME_PER_TICK_MAX       span_s(1)
#define HANG_SUSPICION_TIME_MAX span_s(10)
/* The shortest time without a report after which haven-data counts as unresponsive. A working haven-data can
 * pause for up to 10 s between its attempts to start the server. */
#define REPORT_TIMEOUT_MIN span_s(15)

static const struct problem_type server_hung = {
        .code = "data-server-hung",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .remedy =
                "check the disks and the load of that node; if the server does not recover, kill its processes, and haven starts it again",
};

static span hang_timeout(const struct resource *r)
{
        return r->config.status_timeout;
}

static span helper_report_timeout(const struct resource *r)
{
        return span_max(hang_timeout(r), REPORT_TIMEOUT_MIN);
}

void hang_detector_on_status(struct hang_detector *h, const struct data_observed_state *is)
{
        h->report_age = SPAN_ZERO;
        h->restarted = false;
        if (!is->stalled)
                h->stall_time = SPAN_ZERO;
}

void hang_detector_tick(struct hang_detector *h, const struct resource *r, struct data_helper *process)
{
        instant now = instant_now();
        span step = span_min(span_between(h->last_tick, now), TIME_PER_TICK_MAX);
        bool supervised = r->state == RESOURCE_STARTED && hang_timeout(r).us > 0 && !r->maintenance;

        h->last_tick = now;
        if (!data_helper_is_running(process)) {
                h->stall_time = h->report_age = SPAN_ZERO;
                return;
        }
        h->stall_time =
                resource_get_replica_view(r)->status.stalled ? span_add(h->stall_time, step) : SPAN_ZERO;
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

void hang_detector_report_problems(const struct hang_detector *h, const struct resource *r,
                                   const struct problem_sink *to)
{
        if (!hang_detector_suspects_hang(h, r))
                return;
        if (!resource_should_be_primary(r)) {
                problem_raise(to, &server_hung, "the replica or its disk does not respond")->disqualifies =
                        true;
                return;
        }
        const char *consequence =
                hang_timeout(r).us == 0 ? "haven does not fail over, because the setting 'hang-timeout' is 0"
                : r->maintenance        ? "haven does not fail over in maintenance mode"
                : hang_detector_has_timed_out(h, r)
                        ? "haven does not kill the server, because no replica can take over"
                        : "a synchronous replica takes over after the time set by 'hang-timeout'";
        problem_raise(to, &server_hung, "the primary or its disk does not respond; %s", consequence)
                ->severity = SEVERITY_SERVICE_DOWN;
}
