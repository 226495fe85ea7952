/* Short disturbances in the random schedules of `haven-sim --freeze`. */
#include "schedule/schedule_internal.h"

#include "disturbance.h"
#include "world/arbiter_model.h"

/* Disturbs the holder of group0, or all nodes, for `length`. */
static void disturb_holder_or_all(struct schedule *s, span length)
{
        uint8_t holder = world_group_holder(s->w, 0);
        bool all = holder == NODE_NONE || world_random(s->w, 3) == 0;
        enum disturbance_type kind = world_random(s->w, DISTURBANCE_TYPE_COUNT);

        if (s->c.trace)
                fprintf(s->c.trace, "--- disturbance %d of %s for %lld ms\n", kind,
                        all ? "all nodes" : "the holder", (long long)span_to_ms(length));
        disturbance_run(s->w, kind, all ? world_all_nodes(s->w) : 1ULL << holder, length);
}

void schedule_inject_disturbance(struct schedule *s)
{
        disturb_holder_or_all(s, span_ms(world_random(s->w, 2500)));
        s->faults++;
        /* The next fault often follows so soon that it hits a step of the recovery. */
        world_run(s->w, span_ms(world_random(s->w, world_random(s->w, 2) ? 200 : 3000)));
}

/* Returns whether group0 must survive a fault of up to 1.2 s without a restart. This requires a start that
 * takes longer than the fault, so that the failover can still be canceled. It does not apply to databases,
 * whose replicas are promoted sooner, or to the fence arbiter, which powers a node off. */
static bool must_survive_disturbance(const struct schedule *s)
{
        return s->c.freeze_timeout.us && s->c.start_min.us && !s->c.exclusive_data && !s->c.replicated &&
               s->c.arbiter != &arbiter_fence;
}

void schedule_check_short_disturbance(struct schedule *s)
{
        if (!must_survive_disturbance(s))
                return;
        uint8_t holder = world_group_holder(s->w, 0);
        span length = span_ms(world_random(s->w, 1200));
        if (holder == NODE_NONE)
                return;
        struct epoch epoch = world_group_epoch(s->w, holder, 0);
        world_reset_stats(s->w);
        disturb_holder_or_all(s, length);
        world_run(s->w, span_s(10));
        if (world_group_holder(s->w, 0) != holder || !epoch_equal(world_group_epoch(s->w, holder, 0), epoch))
                world_record_violation(s->w, VIOLATION_NEEDLESS_MOVE, "a short disturbance restarted group0");
        else if (world_time_without_service(s->w, 0).us > span_add(length, DISTURBANCE_OUTAGE_MARGIN).us)
                world_record_violation(s->w, VIOLATION_NO_OWNER,
                                       "the outage outlasted a short disturbance by over 0.5 s");
}
