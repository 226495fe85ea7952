/* Implements `haven-sim --jitter`. There are no faults, but the cores are paused according to scheduling
 * delays that were recorded on real machines (jitter_traces.h). These delays should not move any group. */
#include "schedule/schedule_internal.h"

#include "schedule/jitter_traces.h"

/* A node's position in the recorded scheduling delays that it replays. */
struct jitter_cursor {
        uint32_t sample;
        int64_t due; /* simulation time of the next delay, in microseconds */
};

static void advance_jitter_cursor(const struct jitter_trace *j, struct jitter_cursor *l)
{
        l->sample = (l->sample + 1) % j->count;
        l->due += j->sample[l->sample].after_ms * 1000LL;
}

void schedule_configure_for_jitter(const struct schedule_options *o, struct world_config *c)
{
        c->loss = c->late = c->duplicate = c->start_fails = 0;
        c->delay_max = span_us(400);
        c->heartbeat = span_ms(100);
        c->dead = span_ms(500);
        c->save_max = span_ms(5);
        c->queues_while_paused = true;
        c->old_release = 0;
        c->tuning_round = o->fixed ? SPAN_ZERO : TUNING_SAMPLE_INTERVAL;
        c->tuning_min_dead = span_max(schedule_min_tuned_timeout(c), TUNING_TIMEOUT_MIN_AT_10_HZ);
}

/* Pauses the cores according to recorded scheduling delays, for `length`. Each node replays the same
 * recording from a different random position. */
void schedule_replay_jitter(struct schedule *s, span length)
{
        const struct jitter_trace *j = &jitter_traces[s->c.seed % jitter_trace_count];
        struct jitter_cursor late[WORLD_NODES_MAX] = {0};
        int64_t end = world_now(s->w).us + length.us;

        for (uint8_t i = 0; i < s->c.nodes; i++) {
                late[i] = (struct jitter_cursor){.sample = world_random(s->w, j->count),
                                                 .due = world_now(s->w).us};
                advance_jitter_cursor(j, &late[i]);
        }
        world_reset_stats(s->w);
        for (;;) {
                uint8_t first = 0;
                for (uint8_t i = 1; i < s->c.nodes; i++)
                        if (late[i].due < late[first].due)
                                first = i;
                if (late[first].due >= end)
                        break;
                if (late[first].due > world_now(s->w).us)
                        world_run(s->w, span_us(late[first].due - world_now(s->w).us));
                world_pause_core(s->w, first, span_us(j->sample[late[first].sample].late_us));
                advance_jitter_cursor(j, &late[first]);
        }
        world_run(s->w, span_s(2));
}
