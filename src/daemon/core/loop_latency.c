/* Measures the iterations of haven-core's event loop with a libuv prepare handle, and reports the slow
 * ones. Heartbeats and all other work are delayed for as long as an iteration takes. */
#include "daemon/core/core.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/log.h"

#include <stdio.h>
#include <stdlib.h>

#define WARNING_INTERVAL span_s(60)

struct loop_latency {
        uv_prepare_t prepare;
        uint64_t at, idle;   /* time and total idle time after the previous iteration, in ns */
        int64_t cpu_time_us; /* CPU time of this thread after the previous iteration */
        const char *cause;   /* set by core_loop_latency_set_cause(), or NULL */
        span longest;
        instant next_warning;
};

static void log_slow_iteration(struct core *core, span took, span work, span quarter)
{
        char text[CLUSTER_TEXT_SIZE], t[SPAN_TEXT_SIZE], w[SPAN_TEXT_SIZE], q[SPAN_TEXT_SIZE];

        snprintf(
                text, sizeof(text),
                "this node's heartbeats were delayed for %s (haven itself used %s of CPU time%s%s in that period). The warning threshold is %s; a much longer delay would cause a failover. If this recurs, check the node's load",
                duration_format(took, t), duration_format(work, w), core->loop_latency->cause ? " for " : "",
                core->loop_latency->cause ? core->loop_latency->cause : "", duration_format(quarter, q));
        core_log_event(core, "held", CODE_HEARTBEATS_DELAYED, core->config->node[core->self].name, 0, text);
}

/* Runs once in each iteration of the event loop, just before the loop waits for events. */
static void on_loop_prepare(uv_prepare_t *turn)
{
        struct core *core = turn->data;
        struct loop_latency *h = core->loop_latency;
        uint64_t now = uv_hrtime(), idle = uv_metrics_idle_time(core->loop);
        span took = span_us((int64_t)((now - h->at) - (idle - h->idle)) / 1000);
        span quarter = span_us(cluster_timing(core->cluster).lease.us / 4);
        int64_t worked = clock_now_us(CLOCK_THREAD_CPUTIME_ID);
        span work = span_us(worked - h->cpu_time_us);
        instant at = instant_now();

        h->at = now;
        h->idle = idle;
        h->cpu_time_us = worked;
        h->longest = span_max(h->longest, took);
        if (took.us >= quarter.us && !core->exiting && instant_reached(at, h->next_warning)) {
                h->next_warning = instant_add(at, WARNING_INTERVAL);
                log_slow_iteration(core, took, work, quarter);
        }
        h->cause = nullptr;
        log_flush();
}

void core_loop_latency_open(struct core *core)
{
        struct loop_latency *h = calloc(1, sizeof(*h));

        if (!h || uv_loop_configure(core->loop, UV_METRICS_IDLE_TIME) != 0) {
                free(h);
                return;
        }
        core->loop_latency = h;
        h->prepare.data = core;
        h->at = uv_hrtime();
        h->cpu_time_us = clock_now_us(CLOCK_THREAD_CPUTIME_ID);
        uv_prepare_init(core->loop, &h->prepare);
        uv_prepare_start(&h->prepare, on_loop_prepare);
        uv_unref((uv_handle_t *)&h->prepare);
}

void core_loop_latency_set_cause(struct core *core, const char *what)
{
        if (core->loop_latency)
                core->loop_latency->cause = what;
}

span core_loop_latency_max(const struct core *core)
{
        return core->loop_latency ? core->loop_latency->longest : SPAN_ZERO;
}
