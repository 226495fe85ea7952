/* Delays a switchover to this node until its replica has caught up, and cancels the switchover if that takes
 * too long. */
#include "resource/types/database/replica_switchover.h"

#include "base/problem/problem.h"

/* The longest time that a switchover waits for the replica to catch up. It must be less than the 90 s for
 * which a havend that is shutting down waits for its groups to begin stopping. */
#define LONGEST_WAIT span_s(60)

static const struct problem_type replica_lagging = {
        .code = "data-replica-lagging",
        .severity = SEVERITY_WARNING,
        .remedy =
                "let the replica catch up by resuming its replay, if paused, or by reducing the write load on the primary; then repeat 'haven move'",
};

void copy_switchover_place(struct copy_switchover *s, const struct copy_placement *placement)
{
        if (!epoch_equal(s->epoch, placement->switchover))
                *s = (struct copy_switchover){
                        .epoch = placement->switchover, .since = instant_now(), .delays = s->delays};
}

bool copy_switchover_delays(struct copy_switchover *s)
{
        s->delays = !epoch_none(s->epoch) && !s->caught_up;
        return s->delays;
}

static void give_up(struct copy_switchover *s, struct resource *r, bool alternative)
{
        static const char declined[] =
                "did not catch up with the primary in time, so the switchover is canceled";

        if (!alternative) {
                s->caught_up = true;
                resource_say(
                        r, RESOURCE_EV_NOTE, "%s",
                        "the switchover continues although the replica has not caught up, because no other node can run the group");
                return;
        }
        resource_say(r, RESOURCE_EV_UNFIT, "%s", declined);
        resource_say(r, RESOURCE_EV_LESSER, "%s", declined);
}

void copy_switchover_step(struct copy_switchover *s, struct resource *r,
                          const struct copy_placement *placement)
{
        const struct data_is *is = &resource_copy(r)->is;
        bool lags = is->behind && !resource_is_to_lead(r);

        if (epoch_none(s->epoch)) {
                if (!lags)
                        resource_say(r, RESOURCE_EV_EQUAL, "%s", "is no longer a lagging replica");
                resource_say(r, RESOURCE_EV_FIT, "%s", lags ? "is a lagging replica" : "is a replica");
                return;
        }
        if (r->unfit || s->caught_up)
                return;
        s->caught_up = epoch_equal(is->caught_up, s->epoch);
        if (!s->caught_up && s->delays &&
            span_between(s->since, instant_now()).us > span_min(r->config.start_timeout, LONGEST_WAIT).us)
                give_up(s, r, placement->alternative);
}

void copy_switchover_problems(const struct resource *r, const struct problem_sink *to)
{
        if (r->lesser)
                problem_raise(
                        to, &replica_lagging,
                        "the replica is still behind in applying the changes that it has received; this lag caused an earlier switchover to be canceled");
}
