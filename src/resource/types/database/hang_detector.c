/* Detects a hung database server from the reports of haven-data, or from their absence. */
#include "resource/types/database/hang_detector.h"

#include "base/log.h"
#include "base/problem/problem.h"

#define STEP_MOST      span_s(1)
#define SUSPECTED_MOST span_s(10)
/* The shortest time without a report after which haven-data counts as unresponsive. A working haven-data can
 * pause for up to 10 s between its attempts to start the server. */
#define SILENT_LEAST span_s(15)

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

static span silent_limit(const struct resource *r)
{
        return span_max(hang_timeout(r), SILENT_LEAST);
}

void copy_hang_report(struct copy_hang *h, const struct data_is *is)
{
        h->silent = SPAN_ZERO;
        h->restarted = false;
        if (!is->stalled)
                h->stalled = SPAN_ZERO;
}

void copy_hang_count(struct copy_hang *h, const struct resource *r, struct copy_process *process)
{
        instant now = instant_now();
        span step = span_min(span_between(h->counted, now), STEP_MOST);
        bool supervised = r->state == RESOURCE_STARTED && hang_timeout(r).us > 0 && !r->maintenance;

        h->counted = now;
        if (!copy_process_runs(process)) {
                h->stalled = h->silent = SPAN_ZERO;
                return;
        }
        h->stalled = resource_copy(r)->is.stalled ? span_add(h->stalled, step) : SPAN_ZERO;
        h->silent = supervised ? span_add(h->silent, step) : SPAN_ZERO;
        if (h->restarted || h->silent.us < silent_limit(r).us || h->stalled.us > 0)
                return;
        log_warning("%s %s: the helper process haven-data has stopped reporting; restarting it",
                    r->kind->name, r->config.name);
        copy_process_kill(process);
        h->restarted = true;
        h->silent = SPAN_ZERO;
}

bool copy_hang_is_suspected(const struct copy_hang *h, const struct resource *r)
{
        span half = {hang_timeout(r).us / 2};
        span limit = half.us > 0 ? span_min(half, SUSPECTED_MOST) : SUSPECTED_MOST;

        return h->stalled.us >= limit.us || (h->restarted && h->silent.us >= limit.us);
}

bool copy_hang_has_expired(const struct copy_hang *h, const struct resource *r)
{
        return hang_timeout(r).us > 0 &&
               (h->stalled.us >= hang_timeout(r).us || (h->restarted && h->silent.us >= silent_limit(r).us));
}

void copy_hang_problems(const struct copy_hang *h, const struct resource *r, const struct problem_sink *to)
{
        if (!copy_hang_is_suspected(h, r))
                return;
        if (!resource_is_to_lead(r)) {
                problem_raise(to, &server_hung, "the replica or its disk does not respond")->disqualifies =
                        true;
                return;
        }
        const char *outlook =
                hang_timeout(r).us == 0 ? "haven does not fail over, because the setting 'hang-timeout' is 0"
                : r->maintenance        ? "haven does not fail over in maintenance mode"
                : copy_hang_has_expired(h, r)
                        ? "haven does not kill the server, because no replica can take over"
                        : "a synchronous replica takes over after the time set by 'hang-timeout'";
        problem_raise(to, &server_hung, "the primary or its disk does not respond; %s", outlook)->severity =
                SEVERITY_SERVICE_DOWN;
}
