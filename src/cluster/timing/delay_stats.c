/* Estimates the worst expected delay from measurements, and derives `heartbeat` and `dead` from it
 * (delay_stats.h). */
#include "cluster/timing/delay_stats.h"

/* The values of `dead` that tuning chooses from, in milliseconds. Round numbers are familiar to operators,
 * and keep the choice from changing with every fluctuation of the network. */
static const uint16_t steps[] = {30, 40, 60, 80, 100, 150, 170, 200, 300, 500, 700, 1000};

#define STEPS (sizeof(steps) / sizeof(steps[0]))

void pace_late(struct pace *p, uint8_t source, uint8_t node, span late, instant now)
{
        struct pace_source *s = &p->source[source];

        if (late.us <= s->worst || late.us > UINT32_MAX)
                return;
        s->worst = (uint32_t)late.us;
        s->node = node;
        s->when = now;
}

static void end_round(struct pace_source *s, uint32_t at)
{
        struct pace_spell *spell = &s->spell[at];

        spell->rounds++;
        spell->sum += s->worst;
        spell->squares += (uint64_t)s->worst * s->worst;
        if (s->worst > spell->worst) {
                spell->worst = s->worst;
                spell->node = s->node;
                spell->when = s->when;
        }
        s->worst = 0;
}

bool pace_pass(struct pace *p, instant now, span round)
{
        if (p->round.us == INSTANT_LONG_AGO.us)
                p->round = now;
        if (!instant_reached(now, instant_add(p->round, round)))
                return false;
        p->round = now;
        for (unsigned i = 0; i < PACE_SOURCES; i++)
                end_round(&p->source[i], p->at);
        if (p->source[0].spell[p->at].rounds == PACE_SPELL) {
                p->at = (p->at + 1) % PACE_SPELLS;
                for (unsigned i = 0; i < PACE_SOURCES; i++)
                        p->source[i].spell[p->at] = (struct pace_spell){0};
        }
        return true;
}

static uint64_t root(uint64_t x)
{
        uint64_t r = x, next = x / 2 + 1;

        while (next < r) {
                r = next;
                next = (r + x / r) / 2;
        }
        return r;
}

/* Returns the statistics of a source over all periods. expected() derives the worst expected delay from them
 * as follows.
 *
 * The maxima of the rounds are assumed to follow a Gumbel distribution, whose tail resembles that of idle
 * networks and schedulers. Ten years have 3e7 rounds, so once in that time a round's maximum is 13 standard
 * deviations above the mean. If the real tail is heavier, it first shows up as a single outlier. The estimate
 * is therefore at least twice the worst delay that has been seen. */
static struct pace_spell whole(const struct pace_source *s, uint32_t at)
{
        struct pace_spell all = {.worst = s->worst, .node = s->node, .when = s->when};

        for (unsigned i = 0; i < PACE_SPELLS; i++) {
                const struct pace_spell *spell = &s->spell[i];
                if (i > at && spell->rounds == 0)
                        break; /* The later periods are unused too. */
                all.rounds += spell->rounds;
                all.sum += spell->sum;
                all.squares += spell->squares;
                if (spell->worst > all.worst) {
                        all.worst = spell->worst;
                        all.node = spell->node;
                        all.when = spell->when;
                }
        }
        return all;
}

static span expected(const struct pace_spell *all)
{
        span twice = span_us(2 * (int64_t)all->worst);

        if (all->rounds < PACE_ENOUGH)
                return twice;
        uint64_t mean = all->sum / all->rounds, square = all->squares / all->rounds;
        uint64_t deviation = square > mean * mean ? root(square - mean * mean) : 0;
        return span_max(twice, span_us((int64_t)(mean + 13 * deviation)));
}

struct pace_view pace_look(const struct pace *p)
{
        struct pace_view v = {.source = PACE_SELF, .young = true};

        for (uint8_t i = 0; i < PACE_SOURCES; i++) {
                struct pace_spell all = whole(&p->source[i], p->at);
                span needs = expected(&all);
                v.young = all.rounds < PACE_ENOUGH;
                if (needs.us <= v.needs.us) {
                        v.without = span_max(v.without, needs);
                        continue;
                }
                v.without = v.needs;
                v.needs = needs;
                v.source = i;
                v.node = all.node;
                v.late = span_us(all.worst);
                v.when = all.when;
        }
        return v;
}

/* Returns the heartbeat interval for the failure timeout `dead`. Each heartbeat costs CPU time, so the
 * interval is as long as is safe.
 *
 * If `dead` is at least PACE_CHEAP, a lost message can be retransmitted before the leases expire, and 100 ms
 * suffices. Without retransmission, the interval is a fifth of `dead`, as in a manual configuration. It is at
 * most 100 ms, and at least the smaller of 20 ms and a quarter of `dead`. */
span pace_heartbeat(span dead, bool repeats)
{
        if (repeats && dead.us >= PACE_CHEAP.us)
                return span_ms(100);
        span often = span_min(span_ms(20), span_us(dead.us / 4));

        return span_min(span_ms(100), span_max(span_us(dead.us / 5), often));
}

bool pace_bears(const struct timing *t, span late)
{
        span lost = span_min(t->heartbeat, span_times(t->again, 2));

        return late.us <= span_sub(t->lease, span_add(t->heartbeat, lost)).us;
}

static bool would_bear(span dead, span late, bool repeats)
{
        struct timing t = timing_derive(pace_heartbeat(dead, repeats), dead);

        return pace_bears(&t, late);
}

span pace_shortest(span needs, span least, span most, bool repeats)
{
        for (size_t i = 0; i < STEPS; i++) {
                span dead = span_ms(steps[i]);
                if (dead.us >= least.us && dead.us <= most.us &&
                    would_bear(dead, span_us(needs.us + needs.us / 4), repeats))
                        return dead;
        }
        return most;
}

span pace_choose(span now, span needs, bool calm, span least, span most, bool repeats)
{
        if (now.us < least.us || !would_bear(now, needs, repeats))
                return span_max(now, pace_shortest(needs, least, most, repeats));
        if (!calm)
                return now;
        span enough = pace_shortest(needs, least, most, repeats), shorter = enough;
        if (enough.us >= now.us)
                return now;
        for (size_t i = 0; i < STEPS && span_ms(steps[i]).us < now.us; i++)
                if (steps[i] * 1000 <= most.us)
                        shorter = span_max(shorter, span_ms(steps[i]));
        return shorter;
}
