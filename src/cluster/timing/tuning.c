/* Automatic tuning of `heartbeat` and `dead` (delay_stats.h). Each node measures delays and reports them to its
 * peers, and the leader chooses the timing from these reports. A change takes effect in the same way as a
 * change in the configuration (consensus/membership.c). */
#include "base/duration.h"
#include "cluster/cluster_internal.h"

#include <stdio.h>

_Static_assert(PACE_LINKS == CLUSTER_LINKS_MAX, "each link is a source");

#define BREATH    span_ms(1) /* shorter delays are ignored, because this is the timer resolution */
#define BEGINNING span_s(5)  /* delays are ignored for this long after either haven-core has started */
#define REPORTED  span_s(3)  /* a measured restart time has reached the leader after this long */
#define OUTAGE    span_s(1)  /* longer delays are left to restart_cost.c */
#define SAY_EVERY span_s(1)
#define CALM      6         /* rounds without a change before `dead` may be lowered */
#define MEANWHILE span_s(2) /* how long peers may still use the previous, longer heartbeat interval */
#define WORDLESS  span_s(5) /* a peer that sends no delay report for this long does not support tuning */

static bool is_pacing(const struct cluster *c)
{
        const struct document *d = &c->state.document;

        return c->settings->pace_round.us && (!c->settings->pace_unasked || d->paces || d->version.n == 0);
}

/* Returns whether the timing is tuned automatically. If the configuration file says nothing about the timing,
 * the tuning stays off while any voter sends no delay reports. Such a voter runs an older release, which
 * reads the same file as asking for the default values, so the whole cluster keeps those defaults. */
bool pacing_chooses(const struct cluster *c)
{
        for (uint8_t i = 0; c->settings->pace_unasked && i < c->settings->node_count; i++)
                if (is_voter(c, i) && c->peer[i].wordless.us >= WORDLESS.us)
                        return false;
        return is_pacing(c);
}

static void late(struct cluster *c, uint8_t source, uint8_t node, span by)
{
        instant began = is_self(c, node) ? c->started : instant_max(c->started, c->peer[node].met);

        if (by.us < BREATH.us || by.us >= OUTAGE.us || instant_before(c->now, instant_add(began, BEGINNING)))
                return;
        pace_late(&c->pacing.pace, source, node, by, c->now);
        c->pacing.look |= 2 * by.us > c->pacing.own.needs.us;
}

/* Returns the time since `then`, minus the last pause of this node and the last pause that the peer has
 * reported, if they fell into that time. */
static span since(const struct cluster *c, uint8_t node, instant then)
{
        const struct peer *p = &c->peer[node];
        span gap = span_between(then, c->now);

        if (instant_before(then, c->pacing.stood_at))
                gap = span_sub(gap, c->pacing.stood);
        if (instant_before(then, p->stood_at))
                gap = span_sub(gap, p->stood);
        return gap;
}

void pacing_wake(struct cluster *c)
{
        struct pacing *g = &c->pacing;

        if (!(is_pacing(c) || timing_asks(&c->timing)) || span_between(c->stepped, c->now).us < BREATH.us)
                return;
        span by = span_between(instant_max(cluster_deadline(c), c->stepped), c->now);
        if (by.us < 2 * BREATH.us)
                return;
        g->stood_at = c->now;
        g->stood = by;
        if (is_pacing(c))
                late(c, PACE_SELF, c->settings->self, by);
}

/* Records by how much the gap between two messages on a link exceeds two heartbeat intervals. One lost
 * heartbeat is thus not counted as a delay, because leases allow for it (pace_bears()) or it is
 * retransmitted. */
static void end_silence(struct cluster *c, uint8_t node, uint8_t link)
{
        struct peer_link *l = &c->peer[node].link[link];
        span heartbeat = span_max(c->timing.heartbeat, c->pacing.heartbeat);

        if (instant_before(c->now, c->pacing.slow_until))
                heartbeat = span_max(heartbeat, c->pacing.slow);
        if (l->paced.us != INSTANT_LONG_AGO.us)
                late(c, link, node, span_sub(since(c, node, l->paced), span_times(heartbeat, 2)));
        l->paced = c->now;
}

void pacing_copy(struct cluster *c, uint8_t node, uint8_t link)
{
        if (!is_pacing(c) || link >= CLUSTER_LINKS_MAX)
                return;
        end_silence(c, node, link);
        late(c, link, node, span_between(c->peer[node].heard_at_all, c->now));
}

void pacing_heard(struct cluster *c, const struct message *m, uint8_t link)
{
        struct peer *p = &c->peer[m->from];
        const struct pace_word *w = &m->pace;

        if (!is_pacing(c) || link >= CLUSTER_LINKS_MAX)
                return;
        if (w->present) {
                p->stood = w->stood;
                p->stood_at = c->now;
                p->pace = w->view;
                p->pace.when = instant_sub(c->now, w->ago);
                p->paces = true;
                p->repeats = w->repeats;
                p->wordless = SPAN_ZERO;
        } else { /* Add up the time without delay reports. A gap between two messages adds at most one heartbeat interval. */
                p->wordless = span_add(p->wordless,
                                       span_min(span_between(p->heard_at_all, c->now), c->timing.heartbeat));
        }
        end_silence(c, m->from, link);
        /* An acknowledgment that was sent immediately measures the round-trip time. */
        const struct sent *s = m->answer.present && m->wants_grant ? sent_find(p, m->answer.seq) : NULL;
        /* Skip an acknowledgment that the peer repeats because no grant arrived. */
        if (s && instant_before(p->answered, s->at))
                late(c, link, m->from, since(c, m->from, s->at));
}

void pacing_arbiter(struct cluster *c, instant asked)
{
        if (is_pacing(c) && c->settings->arbiter_dead.us == 0)
                late(c, PACE_ARBITER, c->settings->self, span_between(asked, c->now));
}

void pacing_forget(struct peer *p)
{
        for (unsigned i = 0; i < CLUSTER_LINKS_MAX; i++)
                p->link[i].paced = INSTANT_LONG_AGO;
        p->paces = false;
        p->stood = SPAN_ZERO;
}

void pacing_say(struct cluster *c, instant now, uint8_t to, struct pace_word *w)
{
        struct peer *p = &c->peer[to];
        const struct pacing *g = &c->pacing;
        bool stood = instant_before(p->pace_said, g->stood_at);

        if (!is_pacing(c) || (!stood && instant_before(now, p->pace_due)))
                return;
        *w = (struct pace_word){
                .present = true, .repeats = true, .view = g->own, .ago = span_between(g->own.when, now)};
        if (stood)
                w->stood = g->stood;
        p->pace_said = now;
        p->pace_due = instant_add(now, SAY_EVERY);
}

/* --- Choosing the timing --- */

/* Tracks changes of the timing, and logs them. After the heartbeat interval has been shortened, peers may
 * briefly keep using the longer one. */
static void follow_timing(struct cluster *c)
{
        struct pacing *g = &c->pacing;
        const struct document_timing *t = &c->state.document.timing;
        char h[SPAN_TEXT], d[SPAN_TEXT], before[SPAN_TEXT];

        if (c->timing.heartbeat.us < g->heartbeat.us) {
                g->slow = g->heartbeat;
                g->slow_until = instant_add(c->now, MEANWHILE);
        }
        g->heartbeat = c->timing.heartbeat;
        if (t->dead.us != t->lease_dead.us || t->dead.us == g->told.us)
                return;
        /* The leader has already logged the change and its reason. */
        if (g->told.us && c->role != ROLE_LEADER)
                note(c, NOTE_TIMING, CODE_TIMING_TUNED, "",
                     "auto-tuning has changed the timing: now using heartbeat interval %s and failure timeout %s (the failure timeout was %s)",
                     duration_exact(t->heartbeat, h), duration_exact(t->dead, d),
                     duration_exact(g->told, before));
        g->told = t->dead;
}

void pacing_settle(struct cluster *c)
{
        struct pacing *g = &c->pacing;

        if (!is_pacing(c))
                return;
        follow_timing(c);
        g->look |= g->pace.round.us == INSTANT_LONG_AGO.us;
        if (!pace_pass(&g->pace, c->now, c->settings->pace_round) && !g->look)
                return;
        span before = g->own.needs;
        g->own = pace_look(&g->pace);
        g->look = false;
        if (g->own.needs.us <= before.us)
                return;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                c->peer[i].pace_due = INSTANT_LONG_AGO;
        /* If the current timing does not tolerate the expected delay, notify the peers at once, so that the
         * leader can raise `dead` in time. */
        c->changed |= !pace_bears(&c->timing, g->own.needs);
}

/* Returns whether all voters retransmit unanswered messages, which allows a longer heartbeat interval. Older
 * releases do not. While a voter has not reported either way, the current choice is kept. */
static bool all_repeat(const struct cluster *c)
{
        const struct document_timing *t = &c->state.document.timing;
        bool known = true;

        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const struct peer *p = &c->peer[i];
                if (is_self(c, i) || !is_voter(c, i))
                        continue;
                if (p->paces && !p->repeats)
                        return false;
                known &= p->paces;
        }
        return known || t->heartbeat.us == pace_heartbeat(t->dead, true).us;
}

/* Returns the worst of the delays that this node and the online peers have reported. */
static struct cluster_pace worst_of_all(const struct cluster *c)
{
        struct cluster_pace all = {.chosen = pacing_chooses(c),
                                   .least = c->settings->pace_least,
                                   .at = c->settings->self,
                                   .worst = c->pacing.own};

        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const struct peer *p = &c->peer[i];
                if (is_self(c, i) || !peer_present(c, i))
                        continue;
                bool young = all.worst.young || !p->paces || p->pace.young;
                if (p->paces && p->pace.needs.us > all.worst.needs.us) {
                        span without = span_max(all.worst.needs, p->pace.without);
                        all.worst = p->pace;
                        all.worst.without = without;
                        all.at = i;
                } else if (p->paces) {
                        all.worst.without = span_max(all.worst.without, p->pace.needs);
                }
                all.worst.young = young;
        }
        return all;
}

struct cluster_pace cluster_pace(const struct cluster *c)
{
        struct cluster_pace all = worst_of_all(c);

        all.needs = pace_shortest(all.worst.needs, all.least, PACE_MOST, all_repeat(c));
        all.without = pace_shortest(all.worst.without, all.least, PACE_MOST, all_repeat(c));
        span limit = cluster_restart_limit(c).dead;
        all.needs = span_max(all.needs, limit);
        all.without = span_max(all.without, limit);
        return all;
}

/* Returns whether all voters are online, can vote and have the same configuration. The timing is changed only
 * then. */
static bool all_there(const struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (is_voter(c, i) && !is_self(c, i) &&
                    (!peer_heard_within(c, i, c->timing.dead) || !peer_counts(c, i) ||
                     c->peer[i].is.config != c->settings->config))
                        return false;
        return true;
}

static void source_text(const struct cluster *c, const struct cluster_pace *p, char text[static NOTE_TEXT])
{
        const struct pace_view *w = &p->worst;
        char by[SPAN_TEXT];

        duration_readable(w->late, by);
        if (w->source == PACE_SELF)
                snprintf(text, NOTE_TEXT, "%s had a scheduling delay of %s", node_name(c, p->at), by);
        else if (w->source == PACE_ARBITER)
                snprintf(text, NOTE_TEXT, "the arbiter took %s to respond to %s", by, node_name(c, p->at));
        else
                snprintf(text, NOTE_TEXT, "heartbeat link %d between %s and %s had a delay of %s",
                         w->source + 1, node_name(c, p->at), node_name(c, w->node), by);
}

void pacing_begin(struct cluster *c)
{
        c->pacing.dead = c->state.document.timing.dead;
        c->pacing.changed = c->now;
}

/* Returns whether a timeout that was raised for a slow group must not be lowered yet. No node reports the
 * restart time of a group that is between two owners, and a new owner knows that time only after the start.
 * While a group is starting, this function restarts the waiting period by updating pacing.changed. */
static bool awaits_restart_times(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = assigned(c, g);
                if (a && a->owner != NODE_NONE && hold_on(c, a->owner, g).state == HOLD_STARTING)
                        c->pacing.changed = c->now;
        }
        return instant_before(c->now, instant_add(c->pacing.changed, REPORTED));
}

void pacing_govern(struct cluster *c)
{
        struct pacing *g = &c->pacing;
        const struct document_timing *t = &c->state.document.timing;
        char from[SPAN_TEXT], to[SPAN_TEXT], why[NOTE_TEXT];

        if (!pacing_chooses(c)) {
                g->dead = SPAN_ZERO;
                return;
        }
        if (g->dead.us == 0)
                pacing_begin(c); /* A reload has enabled the tuning. */
        if (!all_there(c))
                return;
        struct cluster_pace p = worst_of_all(c);
        bool done = t->dead.us == g->dead.us && t->lease_dead.us == g->dead.us;
        bool calm =
                done && !p.worst.young &&
                instant_reached(c->now, instant_add(g->changed, span_times(c->settings->pace_round, CALM)));
        struct restart_limit limit = cluster_restart_limit(c);
        if (g->dead.us > span_max(PACE_MOST, limit.dead).us && awaits_restart_times(c))
                return;
        span before = g->dead, dead = pace_choose(before, p.worst.needs, calm, span_max(p.least, limit.dead),
                                                  span_max(PACE_MOST, limit.dead), all_repeat(c));
        if (dead.us == before.us)
                return;
        g->dead = dead;
        g->changed = c->now;
        if (dead.us == limit.dead.us)
                cluster_restart_limit_text(c, &limit, why, sizeof(why));
        else if (p.worst.late.us)
                source_text(c, &p, why);
        else
                snprintf(why, sizeof(why), "no heartbeat delay was observed");
        bool low = dead.us < before.us && dead.us != limit.dead.us && p.worst.late.us;
        note(c, NOTE_TIMING, CODE_TIMING_TUNED, "",
             "failure timeout (setting 'dead') automatically changed from %s to %s: %s%s",
             duration_exact(before, from), duration_exact(dead, to),
             low ? "heartbeat delays are low; in the worst recent case, " : "", why);
}

struct timing timing_wanted(const struct cluster *c)
{
        return pacing_chooses(c)
                       ? timing_derive(pace_heartbeat(c->pacing.dead, all_repeat(c)), c->pacing.dead)
                       : c->settings->timing;
}
