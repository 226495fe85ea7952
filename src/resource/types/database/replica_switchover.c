/* Delays a switchover to this node until its replica has caught up, and cancels the switchover if that takes
 * too long. */
#include "resource/types/database/replica_switchover.h"

#include "base/problem/problem.h"
#include "base/problem/types.h"

/* The longest time that a switchover waits for the replica to catch up. It must be less than 90 s, because
 * during a shutdown havend waits only that long for its groups to begin stopping. */
#define CATCH_UP_TIMEOUT span_s(60)
/* The limit if the primary has lost this replica. Its commits then wait, because the synchronous set cannot change
 * during a switchover. A former primary needs a few seconds to reconnect as a replica. */
#define DROPPED_TIMEOUT span_s(5)

#define WAITING_FOR_SLOTS                                                                                    \
        "the primary keeps serving, because this replica has no synchronized copy of a failover slot"

void replica_switchover_set_placement(struct replica_switchover *s, const struct replica_placement *placement)
{
        if (!epoch_equal(s->epoch, placement->switchover))
                *s = (struct replica_switchover){.epoch = placement->switchover,
                                                 .since = instant_now(),
                                                 .primary_is_waiting = s->primary_is_waiting};
}

static instant get_deadline(const struct replica_switchover *s, const struct resource *r,
                            const struct replica_placement *placement)
{
        return instant_add(s->since, span_min(r->config.start_timeout,
                                              placement->is_dropped ? DROPPED_TIMEOUT : CATCH_UP_TIMEOUT));
}

struct wait replica_switchover_wait(struct replica_switchover *s, const struct resource *r,
                                    const struct replica_placement *placement)
{
        const struct data_observed_state *is = &resource_get_replica_view(r)->status;

        s->primary_is_waiting = !epoch_is_none(s->epoch) && !s->caught_up;
        if (!s->primary_is_waiting)
                return NO_WAIT;
        return wait_until(s->waits_for_slots ? INSTANT_NEVER : get_deadline(s, r, placement),
                          "the replica has %s",
                          is->awaits_slots && !is->behind ? "all failover slots" : "caught up");
}

static void handle_catch_up_timeout(struct replica_switchover *s, struct resource *r,
                                    const struct replica_placement *placement)
{
        const struct data_observed_state *is = &resource_get_replica_view(r)->status;
        bool lacks_slots = is->awaits_slots && !is->behind;
        const char *declined =
                placement->is_dropped ? "has stopped replicating, so the switchover is canceled"
                : lacks_slots
                        ? "has no synchronized copy of a failover slot, so the switchover is canceled; see 'haven health'"
                        : "did not catch up with the primary in time, so the switchover is canceled";

        /* The switchover continues as soon as the slots are there. */
        if (!placement->has_alternative && !placement->primary_is_leaving && !placement->is_dropped &&
            (is->awaits_slots || s->waits_for_slots)) {
                if (!s->waits_for_slots)
                        resource_report(r, RESOURCE_EV_INFO, "%s", WAITING_FOR_SLOTS);
                s->waits_for_slots = true;
                return;
        }
        if (!placement->has_alternative && (!placement->is_dropped || placement->primary_is_leaving)) {
                s->caught_up = true;
                resource_report(
                        r, RESOURCE_EV_INFO,
                        "the switchover continues although the replica %s, because no other node can run the group",
                        is->awaits_slots ? "lacks a failover slot" : "has not caught up");
                return;
        }
        resource_report_phrase(r, RESOURCE_EV_INELIGIBLE, "%s", declined);
        resource_report_phrase(r, RESOURCE_EV_PREFERENCE_LOWERED, "%s", declined);
}

void replica_switchover_check_catch_up(struct replica_switchover *s, struct resource *r,
                                       const struct replica_placement *placement)
{
        const struct data_observed_state *is = &resource_get_replica_view(r)->status;
        bool lags = is->behind && !resource_should_be_primary(r);

        if (epoch_is_none(s->epoch)) {
                if (!lags && !is->awaits_slots)
                        resource_report_phrase(r, RESOURCE_EV_PREFERENCE_RESTORED, "%s",
                                               "is ready for a switchover again");
                resource_report_phrase(r, RESOURCE_EV_ELIGIBLE, "%s",
                                       lags ? "is a lagging replica" : "is a replica");
                return;
        }
        if (r->ineligible || s->caught_up)
                return;
        s->caught_up = epoch_equal(is->caught_up, s->epoch);
        if (!s->caught_up && s->primary_is_waiting &&
            instant_before(get_deadline(s, r, placement), instant_now()))
                handle_catch_up_timeout(s, r, placement);
}

void replica_switchover_report_problems(const struct replica_switchover *s, const struct resource *r,
                                        const struct problem_sink *to)
{
        if (s->waits_for_slots && !s->caught_up)
                problem_raise(to, &problem_data_switchover_waiting, "%s", WAITING_FOR_SLOTS);
        /* A missing slot has its own problem, data-slot-missing. */
        if (r->less_preferred && resource_get_replica_view(r)->status.behind)
                problem_raise(
                        to, &problem_data_replica_lagging,
                        "the replica is still behind in applying the changes that it has received; this lag caused an earlier switchover to be canceled");
}
