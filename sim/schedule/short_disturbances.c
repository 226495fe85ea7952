/* Short disturbances in the random schedules of `haven-sim --freeze`. */
#include "schedule/schedule_internal.h"

#include "disturbance.h"
#include "world/arbiter_model.h"

/* Disturbs the holder of group0, or all nodes, for `length`. */
static void disturb(struct schedule *s, span length)
{
        uint8_t holder = world_holder(s->w, 0);
        bool all = holder == NODE_NONE || world_random(s->w, 3) == 0;
        enum disturbance kind = world_random(s->w, DISTURBANCES);

        if (s->c.trace)
                fprintf(s->c.trace, "--- disturbance %d of %s for %lld ms\n", kind,
                        all ? "all nodes" : "the holder", (long long)span_to_ms(length));
        disturbance_run(s->w, kind, all ? world_all_nodes(s->w) : 1ULL << holder, length);
}

void schedule_disturb(struct schedule *s)
{
        disturb(s, span_ms(world_random(s->w, 2500)));
        s->faults++;
        /* The next fault often follows so soon that it hits a step of the recovery. */
        world_run(s->w, span_ms(world_random(s->w, world_random(s->w, 2) ? 200 : 3000)));
}

/* Returns whether group0 must survive a disturbance of up to 1.2 s without a restart. Its start must take
 * longer than that. A replica is promoted sooner, and the fence arbiter powers a node off. */
static bool must_survive(const struct schedule *s)
{
        return s->c.freeze_timeout.us && s->c.start_min.us && !s->c.data && !s->c.copies &&
               s->c.arbiter != &arbiter_fence;
}

void schedule_check_disturbance(struct schedule *s)
{
        if (!must_survive(s))
                return;
        uint8_t holder = world_holder(s->w, 0);
        span length = span_ms(world_random(s->w, 1200));
        if (holder == NODE_NONE)
                return;
        struct epoch epoch = world_epoch(s->w, holder, 0);
        world_reset_figures(s->w);
        disturb(s, length);
        world_run(s->w, span_s(10));
        if (world_holder(s->w, 0) != holder || !epoch_equal(world_epoch(s->w, holder, 0), epoch))
                world_found(s->w, VIOLATION_MOVED, "a short disturbance restarted group0");
        else if (world_unserved(s->w, 0).us > span_add(length, DISTURBANCE_EXTRA).us)
                world_found(s->w, VIOLATION_NO_OWNER,
                            "the outage outlasted a short disturbance by over 0.5 s");
}
