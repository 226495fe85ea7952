/* Checks how long one temporary fault (a disturbance) in a healthy cluster interrupts each group.
 *
 * The outage must not exceed the disturbance by more than DISTURBANCE_OUTAGE_MARGIN. If another node can take
 * over, the outage must not exceed an ordinary failover either. The time of the failback counts toward the
 * outage. A group that no other node has served must not be restarted. allowed_extra_starts() has the
 * exceptions, which docs/disturbances.md lists as limits. */
#include "schedule/schedule_internal.h"

#include "disturbance.h"
#include "world/arbiter_model.h"

#include <assert.h>
#include <stdio.h>

/* How long a switchover interrupts a group if the stop and the start take no time. */
#define SWITCHOVER_TIME span_ms(30)

struct disturbance_trial {
        enum disturbance_type type;
        uint64_t nodes;
        span length;
        span slow_stop; /* additional time that every stop of a group takes */
        span began;
        span detection; /* Longest time from a node failure until another node begins to start the group. */
        span failback;  /* How long a returning node must be stable before a group fails back to it. */
        uint8_t holder[WORLD_GROUPS_MAX];
};

static span random_disturbance_length(struct world *w)
{
        uint32_t choice = world_random(w, 10);

        return span_ms(1 + world_random(w, choice < 5 ? 1500 : choice < 9 ? 6000 : 60000));
}

static bool depends_on_group0(const struct schedule *s, uint8_t g)
{
        return s->c.constraints & CONSTRAINT_AFTER && g == 1;
}

static bool is_replicated(const struct schedule *s, uint8_t g)
{
        return s->c.replicated && (g == 0 || (g == 1 && s->c.constraints & CONSTRAINT_SAME_NODE));
}

/* Returns the longest time that the group needs to start, including the group that it waits for. */
static span max_start_duration(const struct schedule *s, uint8_t g)
{
        span one = span_add(s->c.start_min, s->c.start_max);

        if (s->c.replicated)
                one = span_add(one, span_ms(s->c.slow_databases ? 500 : 150));
        return span_multiply(one, depends_on_group0(s, g) ? 2 : 1);
}

static bool has_auto_failback(const struct schedule *s, uint8_t g)
{
        return ((s->c.constraints & CONSTRAINT_SAME_NODE && g == 1 ? 0 : g) + s->c.initial_variant) % 2 == 0;
}

/* Returns whether another node has begun to start the group. */
static bool has_failover_begun(const struct schedule *s, const struct disturbance_trial *t, uint8_t g)
{
        for (uint8_t i = 0; i < s->c.nodes; i++)
                if (i != t->holder[g] && world_group_started_at(s->w, i, g).us >= t->began.us)
                        return true;
        return false;
}

/* Returns whether another node has finished starting the group. */
static bool has_failover_completed(const struct schedule *s, const struct disturbance_trial *t, uint8_t g)
{
        return world_nodes_that_served(s->w, g) & ~(1ULL << t->holder[g]);
}

static bool loses_carrier(const struct disturbance_trial *t, uint8_t g)
{
        return (t->type == DISTURB_CARRIER || t->type == DISTURB_CABLES) && t->nodes >> t->holder[g] & 1;
}

/* Returns whether the frozen group may be stopped because of `freeze-timeout`. The length of a pause normally
 * does not count, because a paused node freezes its group only when it wakes up. It does count on a running
 * node that loses its quorum without the paused node. */
static bool may_reach_freeze_timeout(const struct schedule *s, const struct disturbance_trial *t, uint8_t g)
{
        span waits =
                span_add(span_max(t->failback, span_multiply(t->detection, 2)), max_start_duration(s, g));
        bool lacks_vote = !(t->nodes >> t->holder[g] & 1) && !schedule_is_quorum(s, s->c.nodes - 1U);
        span frozen = t->type == DISTURB_PAUSE && !lacks_vote ? SPAN_ZERO : t->length;

        return span_add(frozen, waits).us >= s->c.freeze_timeout.us;
}

/* Returns how many restarts of group `g` the disturbance may legitimately cause. Each adds one stop and one
 * start to the allowed outage. */
static int allowed_extra_starts(const struct schedule *s, const struct disturbance_trial *t, uint8_t g)
{
        bool with = s->c.constraints & CONSTRAINT_SAME_NODE && g < 2, back = has_auto_failback(s, g);
        bool cancels = !is_replicated(s, g) && !(with && s->c.uses_epoch);
        int waits = 0;

        /* A group with `restart-with` on group0 restarts twice: when group0 fails over, and when group0 fails
         * back. */
        if (depends_on_group0(s, g) && s->c.constraints & CONSTRAINT_RESTART && !with &&
            (t->nodes >> t->holder[0] & 1 || has_failover_begun(s, t, 0)))
                return 2;
        /* A group that starts `after` group0 cannot resume until group0 has started. */
        if (depends_on_group0(s, g) && !with &&
            (allowed_extra_starts(s, t, 0) > 0 || has_failover_completed(s, t, 0)))
                waits = 1;
        /* The failover of this group cannot be canceled, so allow one start for the failover and one for any
         * failback. A loss of the carrier stops such a group at once. */
        if (!cancels && (has_failover_begun(s, t, 0) || has_failover_begun(s, t, g) || loses_carrier(t, g)))
                return 1 + back;
        if (may_reach_freeze_timeout(s, t, g))
                return waits + 1 +
                       (back && (has_failover_begun(s, t, g) || (with && has_failover_begun(s, t, 0))));
        /* The holder's lease lapsed during the election, and its silent peer might have served (rule 41). */
        if (s->c.uses_epoch && s->c.nodes % 2 == 0 &&
            (s->c.arbiter == &arbiter_none || s->c.arbiter == &arbiter_ping) &&
            !(t->nodes >> t->holder[g] & 1) && world_time_without_lease(s->w, g).us > 0)
                return waits + 1;
        /* A process that uses the epoch as a fencing token cannot resume under a new epoch, so the failback
         * restarts it. */
        return waits + (s->c.uses_epoch && back && has_failover_completed(s, t, g));
}

static span max_allowed_outage(const struct schedule *s, const struct disturbance_trial *t, uint8_t g)
{
        unsigned left = s->c.nodes - (unsigned)__builtin_popcountll(t->nodes);
        span start = max_start_duration(s, g), maximum = span_add(t->length, DISTURBANCE_OUTAGE_MARGIN);
        span switchover = span_add(SWITCHOVER_TIME, span_add(s->c.stop_max, span_multiply(s->c.save_max, 2)));
        /* A leader without a network keeps its quorum through the arbiter disk. */
        bool keeps_quorum = s->c.arbiter == &arbiter_disk &&
                            (t->type == DISTURB_BLACKOUT || t->type == DISTURB_CABLES) &&
                            left * 2 <= s->c.nodes;
        /* Placement constraints can leave no node to take over. */
        bool can_fail_over = left > 0 && schedule_is_quorum(s, left) && !keeps_quorum &&
                             !(s->c.constraints & (CONSTRAINT_APART | CONSTRAINT_CAPACITY));

        if (can_fail_over)
                maximum = span_min(maximum,
                                   span_add(span_add(t->detection, start), span_multiply(switchover, 2)));
        return span_add(maximum, span_multiply(span_add(span_add(start, t->slow_stop), switchover),
                                               allowed_extra_starts(s, t, g)));
}

static void check_group_outage(struct schedule *s, const struct disturbance_trial *t, uint8_t g)
{
        span lost = world_time_without_service(s->w, g), maximum = max_allowed_outage(s, t, g);
        bool restarted = world_group_started_at(s->w, t->holder[g], g).us >= t->began.us;
        char text[160];

        /* Count stalled database writes as an outage, except in two cases in which the stall has no upper
         * bound. In strict mode, writes wait until a replica is synchronous again. A restarted primary waits
         * until its replicas have received an arbitrary number of unacknowledged writes. */
        if (g < s->c.replicated && !s->c.strict && !may_reach_freeze_timeout(s, t, g))
                lost = span_max(lost, world_write_stall_time(s->w, g));
        snprintf(text, sizeof(text),
                 "disturbance %d of nodes %#llx for %d ms cost group%u %d ms of %d allowed%s", t->type,
                 (unsigned long long)t->nodes, (int)span_to_ms(t->length), g, (int)span_to_ms(lost),
                 (int)span_to_ms(maximum), restarted ? ", and a restart" : "");
        if (s->c.trace)
                fprintf(s->c.trace, "--- %s\n", text);
        if (lost.us > maximum.us)
                world_record_violation(s->w, VIOLATION_NO_OWNER, text);
        else if (restarted && allowed_extra_starts(s, t, g) == 0)
                world_record_violation(s->w, VIOLATION_NEEDLESS_MOVE, text);
}

static void set_slow_stop(struct schedule *s, span more)
{
        for (uint8_t i = 0; i < s->c.nodes; i++)
                world_set_service_faults(s->w, i, (struct service_faults){.stop_delay = more});
}

/* Waits until the replicas have caught up and the groups have failed back. */
static void wait_for_failback(struct schedule *s)
{
        for (int i = 0; i < 600 && !world_replicas_are_in_sync(s->w); i++)
                world_run(s->w, span_ms(200));
        world_run(s->w, span_max(span_ms(1500), span_multiply(schedule_max_failover_time(s), 3)));
        world_run_until_settled(s->w, span_s(20));
}

static void disturb_and_check_outages(struct schedule *s)
{
        struct world *w = s->w;
        uint8_t groups = (uint8_t)(s->c.groups - s->c.everywhere);
        struct disturbance_trial t = {.type = world_random(w, DISTURBANCE_TYPE_COUNT),
                                      .length = random_disturbance_length(w)};

        assert(groups <= WORLD_GROUPS_MAX);
        for (uint8_t g = 0; g < groups; g++)
                t.holder[g] = world_group_holder(w, g);
        /* Disturb either one node or all nodes. The single node is one that runs a group, or the first that
         * runs none. */
        t.nodes = world_random(w, 4) ? 1ULL << world_random(w, groups + 1U) % s->c.nodes : world_all_nodes(w);
        t.slow_stop = span_ms(world_random(w, 3) || s->c.replicated || s->c.constraints ? 0 : 2000);
        t.detection = schedule_max_failover_time(s);
        t.began = world_now(w);
        set_slow_stop(s, t.slow_stop);
        world_reset_stats(w);
        if (s->c.trace)
                fprintf(s->c.trace, "--- the trial begins\n");
        disturbance_run(w, t.type, t.nodes, t.length);
        world_run_until_settled(w, span_s(20));
        t.detection = span_max(t.detection, schedule_max_failover_time(s));
        wait_for_failback(s);
        t.failback = cluster_timing(world_node_cluster(w, 0)).failback_settle;
        set_slow_stop(s, SPAN_ZERO);
        /* Skip the check if fencing was attempted. A fenced node does not recover when the disturbance ends,
         * so the limit does not apply. */
        for (uint8_t g = 0; g < groups && world_fence_attempt_count(w) == 0; g++)
                check_group_outage(s, &t, g);
}

void schedule_check_outage_bound(struct schedule *s)
{
        if (s->c.exclusive_data || s->c.old_release)
                return;
        world_disable_random_faults(s->w);
        world_run_until_settled(s->w, span_s(20));
        wait_for_failback(s);
        world_run(s->w, span_ms(world_random(s->w, 200)));
        if (world_run_until_settled(s->w, span_s(20)))
                disturb_and_check_outages(s);
        else
                world_record_violation(s->w, VIOLATION_NO_OWNER,
                                       "a new cluster without faults has not settled");
        world_enable_random_faults(s->w, &s->c);
}
