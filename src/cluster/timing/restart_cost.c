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

#define REPORT_INTERVAL span_s(1)
/* the most to which a slow restart raises the failure timeout, unless heartbeat gaps repeat */
#define TIMEOUT_FLOOR_MAX_WITHOUT_GAPS span_s(5)
/* shorter pauses and gaps are left to the statistics of delay_stats.h */
#define RECORDED_PAUSE_MIN span_ms(500)
/* a pause of this node of at least this length is recorded, even if the lease has survived it */
#define LONG_PAUSE_THRESHOLD span_s(1)
/* delays within this time after haven-core starts are not recorded as pauses */
#define STARTUP_GRACE span_s(5)

/* --- Measuring --- */

void restart_cost_time_start_or_stop(struct cluster *c, uint8_t g, enum ownership_state next)
{
        struct group_ownership *ownership = &c->ownership[g];
        struct restart_measurement *w = &ownership->restart;
        span took = span_between(w->since, c->now);

        if (next == ownership->state)
                return;
        if (w->running && next == OWNERSHIP_STARTED)
                /* If some services were already running (OWNERSHIP_WARM), this start took less time than a
                 * failover would. Do not let it lower the recorded time. */
                w->times.start = w->warm ? span_max(w->times.start, took) : took;
        else if (w->running && next == OWNERSHIP_NONE && ownership->state == OWNERSHIP_STOPPING)
                w->times.stop = took;
        bool starts =
                next == OWNERSHIP_STARTING && ownership->state < OWNERSHIP_STARTING && !ownership->not_ready;
        bool stops = next == OWNERSHIP_STOPPING && ownership->state == OWNERSHIP_STARTED;
        w->running = (starts || stops) && ownership->migration.phase == MIGRATION_NONE;
        w->warm = ownership->state == OWNERSHIP_WARM;
        w->since = c->now;
}

struct restart_times cluster_restart_times(const struct cluster *c, uint8_t group)
{
        return c->ownership[group].restart.times;
}

void cluster_restart_times_restore(struct cluster *c, uint8_t group, struct restart_times times)
{
        c->ownership[group].restart.times = times;
}

void restart_cost_record_pause(struct cluster *c)
{
        if (span_between(c->last_step, c->now).us < RECORDED_PAUSE_MIN.us ||
            instant_before(c->last_step, instant_add(c->started, STARTUP_GRACE)))
                return;
        span pause = span_between(instant_max(cluster_next_step_deadline(c), c->last_step), c->now);
        if (pause.us >= LONG_PAUSE_THRESHOLD.us ||
            (pause.us >= RECORDED_PAUSE_MIN.us && !tuning_tolerates_delay(&c->timing, pause)))
                pauses_record_local_pause(&c->restarts.pauses, pause, c->now);
}

/* --- Reports --- */

void restart_cost_on_message(struct cluster *c, const struct message *m)
{
        struct peer *p = &c->peer[m->from];
        span gap = span_between(p->last_received, c->now);

        if (m->restart.present)
                p->restart = m->restart;
        /* Do not record the gap if the peer has restarted in between. Such a gap was a real failure, which a
         * longer timeout should not hide. */
        if (gap.us >= span_add(RECORDED_PAUSE_MIN, c->timing.heartbeat).us &&
            !instant_before(p->last_received, p->first_heard))
                pauses_record_heartbeat_gap(&c->restarts.pauses, gap, c->now);
}

void restart_cost_reset_peer(struct peer *p)
{
        p->restart = (struct restart_report){0};
        p->restart_due = INSTANT_LONG_AGO;
}

void restart_cost_fill_report(struct cluster *c, instant now, uint8_t to, struct restart_report *ret_report)
{
        struct peer *p = &c->peer[to];

        *ret_report = (struct restart_report){0};
        if (instant_before(now, p->restart_due))
                return;
        *ret_report = c->restarts.own;
        p->restart_due = instant_add(now, REPORT_INTERVAL);
}

/* Returns the report of this node or of an online peer, or NULL. */
static const struct restart_report *node_restart_report(const struct cluster *c, uint8_t node)
{
        return is_self(c, node)          ? &c->restarts.own
               : peer_is_online(c, node) ? &c->peer[node].restart
                                         : nullptr;
}

/* Returns the group with the longest restart time that any node reports. The fields `dead` and `gap` of the
 * result are not set. */
static struct timeout_floor slowest_restarting_group(const struct cluster *c)
{
        struct timeout_floor slowest = {0};

        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const struct restart_report *r = node_restart_report(c, i);
                int g = r && r->cost.us > slowest.cost.us ? cluster_group_index(c, r->group) : -1;
                if (g >= 0)
                        slowest = (struct timeout_floor){.group = (uint8_t)g, .node = i, .cost = r->cost};
        }
        return slowest;
}

/* Returns whether this node runs the group, and would stop it on losing the lease. */
static bool would_stop_on_lease_loss(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];

        if (group->everywhere || group->lock || c->ownership[g].state < OWNERSHIP_STARTING)
                return false;
        return cluster_predict_freeze(c, g, c->settings->self).obstacle != FREEZE_OBSTACLE_NONE;
}

void restart_cost_update(struct cluster *c)
{
        struct restart_report *own = &c->restarts.own;

        if (instant_before(c->now, c->restarts.due))
                return;
        c->restarts.due = instant_add(c->now, REPORT_INTERVAL);
        *own = (struct restart_report){.present = true};
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct restart_measurement *w = &c->ownership[g].restart;
                span cost = span_add(w->times.start, w->times.stop);
                own->unfreezable |= (uint64_t)w->unfreezable << g;
                if (cost.us >= RESTART_SLOW_THRESHOLD.us && cost.us > own->cost.us &&
                    would_stop_on_lease_loss(c, g)) {
                        own->group = c->settings->group[g].id;
                        own->cost = cost;
                }
        }
        own->gap = pauses_repeated_gap(&c->restarts.pauses, slowest_restarting_group(c).cost, c->now);
}

/* --- The limit --- */

struct timeout_floor cluster_timeout_floor(const struct cluster *c)
{
        struct timeout_floor limit = slowest_restarting_group(c);

        if (limit.cost.us < RESTART_SLOW_THRESHOLD.us || c->settings->tuning_min_is_set)
                return (struct timeout_floor){0};
        limit.dead = pauses_round_down_timeout(
                span_min(span_us(limit.cost.us / 2), TIMEOUT_FLOOR_MAX_WITHOUT_GAPS));
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const struct restart_report *r = node_restart_report(c, i);
                span dead = r && r->gap.us ? pauses_timeout_for_gap(r->gap) : SPAN_ZERO;
                if (r && dead.us > limit.dead.us && dead.us <= limit.cost.us) {
                        limit.dead = dead;
                        limit.gap = r->gap;
                }
        }
        assert(limit.dead.us > 0 && limit.dead.us <= span_min(limit.cost, RESTART_FAILURE_TIMEOUT_MAX).us);
        return limit;
}

void cluster_timeout_floor_text(const struct cluster *c, const struct timeout_floor *limit, char *text,
                                size_t size)
{
        char time[SPAN_TEXT_SIZE];

        snprintf(text, size, "group %s cannot be frozen and takes %s to restart on %s",
                 c->settings->group[limit->group].name, duration_format(limit->cost, time),
                 cluster_node_name(c, limit->node));
        if (limit->gap.us)
                append_formatted(text, size, ", and heartbeats were repeatedly interrupted for %s",
                                 duration_format(limit->gap, time));
}
