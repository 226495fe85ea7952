/* Automatic tuning of `heartbeat` and `dead` (delay_stats.h). Each node measures delays and reports them to
 * its peers, and the leader chooses the timing from these reports. A change takes effect in the same way as a
 * change in the configuration (consensus/membership.c). */
#include "base/duration.h"
#include "cluster/cluster_internal.h"

#include <stdio.h>

static_assert(DELAY_LINKS_MAX == CLUSTER_LINKS_MAX, "each link is a source");

#define TIMER_RESOLUTION span_ms(1) /* shorter delays are ignored, because this is the timer resolution */
/* delays are ignored for this long after this node's or the peer's haven-core has started */
#define STARTUP_GRACE       span_s(5)
#define RESTART_REPORT_WAIT span_s(3) /* a measured restart time has reached the leader after this long */
/* longer delays count as outages, which restart_cost.c records separately */
#define OUTAGE_THRESHOLD span_s(1)
#define REPORT_INTERVAL  span_s(1)
/* sampling intervals for which the failure timeout must be unchanged before it may be lowered */
#define SAMPLES_BEFORE_LOWERING_TIMEOUT 6
/* how long peers may still use the previous, longer heartbeat interval */
#define OLD_HEARTBEAT_INTERVAL_GRACE span_s(2)

bool tuning_is_active(const struct cluster *c)
{
        const struct document *d = &c->state.document;

        return c->settings->tuning_round.us &&
               (!c->settings->tuning_by_default || d->auto_tuning || d->version.n == 0);
}

static void record_delay(struct cluster *c, uint8_t source, uint8_t node, span by)
{
        instant began = is_self(c, node) ? c->started : instant_max(c->started, c->peer[node].first_heard);

        if (by.us < TIMER_RESOLUTION.us || by.us >= OUTAGE_THRESHOLD.us ||
            instant_before(c->now, instant_add(began, STARTUP_GRACE)))
                return;
        delay_stats_record(&c->tuning.stats, source, node, by, c->now);
        c->tuning.summary_stale |= 2 * by.us > c->tuning.own_summary.expected_max.us;
}

/* Returns the time since `then`, minus the last pause of this node and the last pause that the peer has
 * reported, if they fell into that time. */
static span elapsed_excluding_pauses(const struct cluster *c, uint8_t node, instant then)
{
        const struct peer *p = &c->peer[node];
        span gap = span_between(then, c->now);

        if (instant_before(then, c->tuning.stalled_at))
                gap = span_sub(gap, c->tuning.stall);
        if (instant_before(then, p->stalled_at))
                gap = span_sub(gap, p->stall);
        return gap;
}

void tuning_measure_wakeup_delay(struct cluster *c)
{
        struct tuning_state *g = &c->tuning;

        if (!(tuning_is_active(c) || timing_uses_retransmission(&c->timing)) ||
            span_between(c->last_step, c->now).us < TIMER_RESOLUTION.us)
                return;
        span by = span_between(instant_max(cluster_next_step_deadline(c), c->last_step), c->now);
        if (by.us < 2 * TIMER_RESOLUTION.us)
                return;
        g->stalled_at = c->now;
        g->stall = by;
        if (tuning_is_active(c))
                record_delay(c, DELAY_SOURCE_SELF, c->settings->self, by);
}

/* Records by how much the gap between two messages on a link exceeds two heartbeat intervals. One lost
 * heartbeat is thus not counted as a delay, because leases allow for it (tuning_tolerates_delay()) or it is
 * retransmitted. */
static void record_heartbeat_gap(struct cluster *c, uint8_t node, uint8_t link)
{
        struct peer_link *l = &c->peer[node].link[link];
        span heartbeat = span_max(c->timing.heartbeat, c->tuning.heartbeat);

        if (instant_before(c->now, c->tuning.old_interval_until))
                heartbeat = span_max(heartbeat, c->tuning.old_interval);
        if (l->measured_at.us != INSTANT_LONG_AGO.us)
                record_delay(c, link, node,
                             span_sub(elapsed_excluding_pauses(c, node, l->measured_at),
                                      span_multiply(heartbeat, 2)));
        l->measured_at = c->now;
}

void tuning_on_duplicate(struct cluster *c, uint8_t node, uint8_t link)
{
        if (!tuning_is_active(c) || link >= CLUSTER_LINKS_MAX)
                return;
        record_heartbeat_gap(c, node, link);
        record_delay(c, link, node, span_between(c->peer[node].last_received, c->now));
}

void tuning_on_message(struct cluster *c, const struct message *m, uint8_t link)
{
        struct peer *p = &c->peer[m->from];
        const struct delay_report *w = &m->delays;

        if (!tuning_is_active(c) || link >= CLUSTER_LINKS_MAX)
                return;
        if (w->present) {
                p->stall = w->stall;
                p->stalled_at = c->now;
                p->delays = w->summary;
                p->delays.when = instant_sub(c->now, w->worst_age);
                p->reports_delays = true;
        }
        record_heartbeat_gap(c, m->from, link);
        /* An acknowledgment that was sent immediately measures the round-trip time. */
        const struct sent_message *s =
                m->ack.present && m->wants_grant ? peer_find_sent_message(p, m->ack.seq) : nullptr;
        /* Skip an acknowledgment that the peer repeats because no grant arrived. */
        if (s && instant_before(p->acked_send_time, s->at))
                record_delay(c, link, m->from, elapsed_excluding_pauses(c, m->from, s->at));
}

void tuning_on_arbiter_reply(struct cluster *c, instant asked)
{
        if (tuning_is_active(c) && c->settings->arbiter_dead.us == 0)
                record_delay(c, DELAY_SOURCE_ARBITER, c->settings->self, span_between(asked, c->now));
}

void tuning_reset_peer(struct peer *p)
{
        for (unsigned i = 0; i < CLUSTER_LINKS_MAX; i++)
                p->link[i].measured_at = INSTANT_LONG_AGO;
        p->reports_delays = false;
        p->stall = SPAN_ZERO;
}

void tuning_fill_report(struct cluster *c, instant now, uint8_t to, struct delay_report *w)
{
        struct peer *p = &c->peer[to];
        const struct tuning_state *g = &c->tuning;
        bool stalled = instant_before(p->delay_report_sent, g->stalled_at);

        if (!tuning_is_active(c) || (!stalled && instant_before(now, p->delay_report_due)))
                return;
        *w = (struct delay_report){.present = true,
                                   .retransmits = true,
                                   .summary = g->own_summary,
                                   .worst_age = span_between(g->own_summary.when, now)};
        if (stalled)
                w->stall = g->stall;
        p->delay_report_sent = now;
        p->delay_report_due = instant_add(now, REPORT_INTERVAL);
}

/* --- Choosing the timing --- */

/* Tracks changes of the timing, and logs them. After the heartbeat interval has been shortened, peers may
 * briefly keep using the longer one. */
static void track_timing_changes(struct cluster *c)
{
        struct tuning_state *g = &c->tuning;
        const struct document_timing *t = &c->state.document.timing;
        char h[SPAN_TEXT_SIZE], d[SPAN_TEXT_SIZE], before[SPAN_TEXT_SIZE];

        if (c->timing.heartbeat.us < g->heartbeat.us) {
                g->old_interval = g->heartbeat;
                g->old_interval_until = instant_add(c->now, OLD_HEARTBEAT_INTERVAL_GRACE);
        }
        g->heartbeat = c->timing.heartbeat;
        if (t->dead.us != t->lease_dead.us || t->dead.us == g->logged_dead.us)
                return;
        /* The leader has already logged the change and its reason. */
        if (g->logged_dead.us && c->role != ROLE_LEADER)
                cluster_log(
                        c, EVENT_TIMING, CODE_TIMING_TUNED, "",
                        "auto-tuning has changed the timing: now using heartbeat interval %s and failure timeout %s (the failure timeout was %s)",
                        duration_format_exact(t->heartbeat, h), duration_format_exact(t->dead, d),
                        duration_format_exact(g->logged_dead, before));
        g->logged_dead = t->dead;
}

void tuning_update(struct cluster *c)
{
        struct tuning_state *g = &c->tuning;

        if (!tuning_is_active(c))
                return;
        track_timing_changes(c);
        g->summary_stale |= g->stats.round_start.us == INSTANT_LONG_AGO.us;
        if (!delay_stats_end_sample_if_due(&g->stats, c->now, c->settings->tuning_round) && !g->summary_stale)
                return;
        span before = g->own_summary.expected_max;
        g->own_summary = delay_stats_summarize(&g->stats);
        g->summary_stale = false;
        if (g->own_summary.expected_max.us <= before.us)
                return;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                c->peer[i].delay_report_due = INSTANT_LONG_AGO;
        /* If the current timing does not tolerate the expected delay, notify the peers at once, so that the
         * leader can raise `dead` in time. */
        c->changed |= !tuning_tolerates_delay(&c->timing, g->own_summary.expected_max);
}

/* Returns the worst of the delays that this node and the online peers have reported. */
static struct cluster_tuning_status worst_reported_delay(const struct cluster *c)
{
        struct cluster_tuning_status all = {.active = tuning_is_active(c),
                                            .min_dead = c->settings->tuning_min_dead,
                                            .measured_by = c->settings->self,
                                            .worst = c->tuning.own_summary};

        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const struct peer *p = &c->peer[i];
                if (is_self(c, i) || !peer_is_online(c, i))
                        continue;
                bool too_few_rounds =
                        all.worst.too_few_rounds || !p->reports_delays || p->delays.too_few_rounds;
                if (p->reports_delays && p->delays.expected_max.us > all.worst.expected_max.us) {
                        span without = span_max(all.worst.expected_max, p->delays.without_worst);
                        all.worst = p->delays;
                        all.worst.without_worst = without;
                        all.measured_by = i;
                } else if (p->reports_delays) {
                        all.worst.without_worst = span_max(all.worst.without_worst, p->delays.expected_max);
                }
                all.worst.too_few_rounds = too_few_rounds;
        }
        return all;
}

struct cluster_tuning_status cluster_get_tuning_status(const struct cluster *c)
{
        struct cluster_tuning_status all = worst_reported_delay(c);

        all.required_dead = tuning_shortest_timeout(all.worst.expected_max, all.min_dead, TUNING_TIMEOUT_MAX);
        all.dead_without_worst =
                tuning_shortest_timeout(all.worst.without_worst, all.min_dead, TUNING_TIMEOUT_MAX);
        span limit = cluster_timeout_floor(c).dead;
        all.required_dead = span_max(all.required_dead, limit);
        all.dead_without_worst = span_max(all.dead_without_worst, limit);
        return all;
}

static void describe_delay_source(const struct cluster *c, const struct cluster_tuning_status *p,
                                  char text[static CLUSTER_TEXT_SIZE])
{
        const struct delay_summary *w = &p->worst;
        char by[SPAN_TEXT_SIZE];

        duration_format(w->worst_delay, by);
        if (w->source == DELAY_SOURCE_SELF)
                snprintf(text, CLUSTER_TEXT_SIZE, "%s had a scheduling delay of %s",
                         cluster_node_name(c, p->measured_by), by);
        else if (w->source == DELAY_SOURCE_ARBITER)
                snprintf(text, CLUSTER_TEXT_SIZE, "the arbiter took %s to respond to %s", by,
                         cluster_node_name(c, p->measured_by));
        else
                snprintf(text, CLUSTER_TEXT_SIZE, "heartbeat link %d between %s and %s had a delay of %s",
                         w->source + 1, cluster_node_name(c, p->measured_by), cluster_node_name(c, w->node),
                         by);
}

void tuning_start(struct cluster *c)
{
        c->tuning.dead = c->state.document.timing.dead;
        c->tuning.changed = c->now;
}

/* Returns whether a failure timeout that was raised for a slowly restarting group must not be lowered yet. No
 * node reports the restart time of a group that is between two owners, and a new owner knows that time only
 * after the start. While a group is starting, this function restarts the waiting period by updating
 * tuning.changed. */
static bool awaits_restart_times(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = group_assignment(c, g);
                if (a && a->owner != NODE_NONE &&
                    cluster_group_report(c, a->owner, g).state == OWNERSHIP_STARTING)
                        c->tuning.changed = c->now;
        }
        return instant_before(c->now, instant_add(c->tuning.changed, RESTART_REPORT_WAIT));
}

void tuning_update_as_leader(struct cluster *c)
{
        struct tuning_state *g = &c->tuning;
        const struct document_timing *t = &c->state.document.timing;
        char from[SPAN_TEXT_SIZE], to[SPAN_TEXT_SIZE], why[CLUSTER_TEXT_SIZE];

        if (!tuning_is_active(c)) {
                g->dead = SPAN_ZERO;
                return;
        }
        if (g->dead.us == 0)
                tuning_start(c); /* A reload has enabled the tuning. */
        if (!membership_all_voters_ready(c))
                return;
        struct cluster_tuning_status p = worst_reported_delay(c);
        bool done = t->dead.us == g->dead.us && t->lease_dead.us == g->dead.us;
        bool stable = done && !p.worst.too_few_rounds &&
                      instant_reached(c->now, instant_add(g->changed,
                                                          span_multiply(c->settings->tuning_round,
                                                                        SAMPLES_BEFORE_LOWERING_TIMEOUT)));
        struct timeout_floor limit = cluster_timeout_floor(c);
        if (g->dead.us > span_max(TUNING_TIMEOUT_MAX, limit.dead).us && awaits_restart_times(c))
                return;
        span before = g->dead, dead = tuning_next_timeout(before, p.worst.expected_max, stable,
                                                          span_max(p.min_dead, limit.dead),
                                                          span_max(TUNING_TIMEOUT_MAX, limit.dead));
        if (dead.us == before.us)
                return;
        g->dead = dead;
        g->changed = c->now;
        if (dead.us == limit.dead.us)
                cluster_timeout_floor_text(c, &limit, why, sizeof(why));
        else if (p.worst.worst_delay.us)
                describe_delay_source(c, &p, why);
        else
                snprintf(why, sizeof(why), "no heartbeat delay was observed");
        bool low = dead.us < before.us && dead.us != limit.dead.us && p.worst.worst_delay.us;
        cluster_log(c, EVENT_TIMING, CODE_TIMING_TUNED, "",
                    "failure timeout automatically changed from %s to %s: %s%s",
                    duration_format_exact(before, from), duration_format_exact(dead, to),
                    low ? "heartbeat delays are low; in the worst recent case, " : "", why);
}

struct timing tuning_desired_timing(const struct cluster *c)
{
        return tuning_is_active(c) ? timing_derive(tuning_heartbeat_interval(c->tuning.dead), c->tuning.dead)
                                   : c->settings->timing;
}
