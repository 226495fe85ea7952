/* Measures how long groups take to restart, exchanges the results with the peers, and derives the lower limit
 * of the tuned failure timeout from them (restart_cost.h).
 *
 * The limit is half the restart time, so a real failure lasts at most one and a half times as long as the
 * restart alone. If heartbeat gaps repeat, the limit rises to cover them, but never above the restart time:
 * for a longer gap, a failover is the faster way to serve again. */
#include "base/duration.h"
#include "cluster/append.h"
#include "cluster/cluster_internal.h"

#include <assert.h>

#define REPORT_EVERY    span_s(1)
#define UNPROMPTED_MOST span_s(5)    /* the highest limit without repeated gaps */
#define NOTABLE         span_ms(500) /* shorter pauses and gaps are left to the statistics of delay_stats.h */
#define ALWAYS_A_PAUSE  span_s(1)    /* a pause of this length counts even if the lease has outlasted it */
#define STARTUP         span_s(5)    /* a new haven-core may be busy for this long without being paused */

/* --- Measuring --- */

void restart_cost_track(struct cluster *c, uint8_t g, enum hold_state next)
{
        struct tenure *t = &c->tenure[g];
        struct restart_watch *w = &t->restart;
        span took = span_between(w->since, c->now);

        if (next == t->hold)
                return;
        if (w->running && next == HOLD_STARTED)
                /* A start after a warm start is only a part of what a failover would have to do. */
                w->times.start = w->warm ? span_max(w->times.start, took) : took;
        else if (w->running && next == HOLD_NONE && t->hold == HOLD_STOPPING)
                w->times.stop = took;
        bool starts = next == HOLD_STARTING && t->hold < HOLD_STARTING && !t->unable;
        bool stops = next == HOLD_STOPPING && t->hold == HOLD_STARTED;
        w->running = (starts || stops) && t->migration.phase == MIGRATION_NONE;
        w->warm = t->hold == HOLD_WARM;
        w->since = c->now;
}

struct restart_times cluster_restart_times(const struct cluster *c, uint8_t group)
{
        return c->tenure[group].restart.times;
}

void cluster_restart_times_restore(struct cluster *c, uint8_t group, struct restart_times times)
{
        c->tenure[group].restart.times = times;
}

void restart_cost_wake(struct cluster *c)
{
        if (span_between(c->stepped, c->now).us < NOTABLE.us ||
            instant_before(c->stepped, instant_add(c->started, STARTUP)))
                return;
        span pause = span_between(instant_max(cluster_deadline(c), c->stepped), c->now);
        if (pause.us >= ALWAYS_A_PAUSE.us || (pause.us >= NOTABLE.us && !pace_bears(&c->timing, pause)))
                pauses_record_own(&c->restarts.pauses, pause, c->now);
}

/* --- Reports --- */

void restart_cost_heard(struct cluster *c, const struct message *m)
{
        struct peer *p = &c->peer[m->from];
        span gap = span_between(p->heard_at_all, c->now);

        if (m->restart.present)
                p->restart = m->restart;
        /* The silence before a new incarnation's first message was a failure, not a disturbance. */
        if (gap.us >= span_add(NOTABLE, c->timing.heartbeat).us && !instant_before(p->heard_at_all, p->met))
                pauses_record_gap(&c->restarts.pauses, gap, c->now);
}

void restart_cost_forget(struct peer *p)
{
        p->restart = (struct restart_report){0};
        p->restart_due = INSTANT_LONG_AGO;
}

void restart_cost_say(struct cluster *c, instant now, uint8_t to, struct restart_report *ret_report)
{
        struct peer *p = &c->peer[to];

        *ret_report = (struct restart_report){0};
        if (instant_before(now, p->restart_due))
                return;
        *ret_report = c->restarts.own;
        p->restart_due = instant_add(now, REPORT_EVERY);
}

/* Returns the report of this node or of an online peer, or NULL. */
static const struct restart_report *report_of(const struct cluster *c, uint8_t node)
{
        return is_self(c, node) ? &c->restarts.own : peer_present(c, node) ? &c->peer[node].restart : NULL;
}

/* Returns the slowest group of all reports, without `dead` and `gap`. */
static struct restart_limit slowest_group(const struct cluster *c)
{
        struct restart_limit slowest = {0};

        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const struct restart_report *r = report_of(c, i);
                int g = r && r->cost.us > slowest.cost.us ? group_index(c, r->group) : -1;
                if (g >= 0)
                        slowest = (struct restart_limit){.group = (uint8_t)g, .node = i, .cost = r->cost};
        }
        return slowest;
}

/* Returns whether this node runs the group, and would stop it on losing the lease. The release of a peer is
 * ignored: it is briefly unknown after each reboot, and an earlier release rules out the limit anyway. */
static bool would_stop(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];

        if (group->everywhere || group->lock || c->tenure[g].hold < HOLD_STARTING)
                return false;
        enum freeze_obstacle obstacle = cluster_freeze_outlook(c, g, c->settings->self).obstacle;
        return obstacle != FREEZE_OBSTACLE_NONE && obstacle != FREEZE_OBSTACLE_RELEASE;
}

void restart_cost_settle(struct cluster *c)
{
        struct restart_report *own = &c->restarts.own;

        if (instant_before(c->now, c->restarts.due))
                return;
        c->restarts.due = instant_add(c->now, REPORT_EVERY);
        *own = (struct restart_report){.present = true};
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct restart_watch *w = &c->tenure[g].restart;
                span cost = span_add(w->times.start, w->times.stop);
                own->unfreezable |= (uint64_t)w->unfreezable << g;
                if (cost.us >= RESTART_CHEAP.us && cost.us > own->cost.us && would_stop(c, g)) {
                        own->group = c->settings->group[g].id;
                        own->cost = cost;
                }
        }
        own->gap = pauses_repeated_gap(&c->restarts.pauses, slowest_group(c).cost, c->now);
}

/* --- The limit --- */

/* Returns whether all voters send reports. An earlier release does not, and would undo the limit whenever it
 * became the leader. */
static bool all_report(const struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && is_voter(c, i) && !c->peer[i].restart.present)
                        return false;
        return true;
}

struct restart_limit cluster_restart_limit(const struct cluster *c)
{
        struct restart_limit limit = slowest_group(c);

        if (limit.cost.us < RESTART_CHEAP.us || c->settings->pace_least_is_set || !all_report(c))
                return (struct restart_limit){0};
        limit.dead = pauses_timeout_within(span_min(span_us(limit.cost.us / 2), UNPROMPTED_MOST));
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const struct restart_report *r = report_of(c, i);
                span dead = r && r->gap.us ? pauses_timeout_for(r->gap) : SPAN_ZERO;
                if (r && dead.us > limit.dead.us && dead.us <= limit.cost.us) {
                        limit.dead = dead;
                        limit.gap = r->gap;
                }
        }
        assert(limit.dead.us > 0 && limit.dead.us <= span_min(limit.cost, RESTART_DEAD_MOST).us);
        return limit;
}

void cluster_restart_limit_text(const struct cluster *c, const struct restart_limit *limit, char *text,
                                size_t size)
{
        char time[SPAN_TEXT];

        snprintf(text, size, "group %s cannot be frozen and takes %s to restart on %s",
                 c->settings->group[limit->group].name, duration_readable(limit->cost, time),
                 node_name(c, limit->node));
        if (limit->gap.us)
                append(text, size, ", and heartbeats were repeatedly interrupted for %s",
                       duration_readable(limit->gap, time));
}
