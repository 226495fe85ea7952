/* Measures the iterations of haven-core's event loop with a libuv prepare handle, and reports the slow
 * ones. */
#include "daemon/core/loop_latency.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/log.h"
#include "daemon/core/core.h"

#include <stdio.h>
#include <stdlib.h>

#define TELL_EVERY span_s(60)

struct held {
        uv_prepare_t turn;
        uint64_t at, idle; /* time and total idle time after the previous iteration, in ns */
        int64_t worked;    /* CPU time of this thread at that point, in microseconds */
        const char *what;  /* set by core_held_by(), or NULL */
        span most;
        instant next_told;
};

static void tell(struct core *core, span took, span work, span quarter)
{
        char text[NOTE_TEXT], t[SPAN_TEXT], w[SPAN_TEXT], q[SPAN_TEXT];

        snprintf(
                text, sizeof(text),
                "this node's heartbeats were delayed for %s (haven itself used %s of CPU time%s%s in that period). The warning threshold is %s; a much longer delay would cause a failover. If this recurs, check the node's load",
                duration_readable(took, t), duration_readable(work, w), core->held->what ? " for " : "",
                core->held->what ? core->held->what : "", duration_readable(quarter, q));
        core_tell(core, "held", CODE_HEARTBEATS_DELAYED, core->config->node[core->self].name, 0, text);
}

/* Runs once in each iteration of the event loop, just before the loop waits for events. */
static void on_turn(uv_prepare_t *turn)
{
        struct core *core = turn->data;
        struct held *h = core->held;
        uint64_t now = uv_hrtime(), idle = uv_metrics_idle_time(core->loop);
        span took = span_us((int64_t)((now - h->at) - (idle - h->idle)) / 1000);
        span quarter = span_us(cluster_timing(core->brain).lease.us / 4);
        int64_t worked = clock_now_us(CLOCK_THREAD_CPUTIME_ID);
        span work = span_us(worked - h->worked);
        instant at = instant_now();

        h->at = now;
        h->idle = idle;
        h->worked = worked;
        h->most = span_max(h->most, took);
        if (took.us >= quarter.us && !core->exiting && instant_reached(at, h->next_told)) {
                h->next_told = instant_add(at, TELL_EVERY);
                tell(core, took, work, quarter);
        }
        h->what = NULL;
        log_go_on();
}

void core_held_open(struct core *core)
{
        struct held *h = calloc(1, sizeof(*h));

        if (!h || uv_loop_configure(core->loop, UV_METRICS_IDLE_TIME) != 0) {
                free(h);
                return;
        }
        core->held = h;
        h->turn.data = core;
        h->at = uv_hrtime();
        h->worked = clock_now_us(CLOCK_THREAD_CPUTIME_ID);
        uv_prepare_init(core->loop, &h->turn);
        uv_prepare_start(&h->turn, on_turn);
        uv_unref((uv_handle_t *)&h->turn);
}

void core_held_by(struct core *core, const char *what)
{
        if (core->held)
                core->held->what = what;
}

span core_held_most(const struct core *core)
{
        return core->held ? core->held->most : SPAN_ZERO;
}
