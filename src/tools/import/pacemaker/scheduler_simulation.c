/* Predicts where Pacemaker runs each resource: in the healthy cluster, after the failure of each node, and
 * when that node returns. bench/cibs compares the predictions with crm_simulate.
 *
 * haven has no scores. A group runs on the first available node of its list, so this file simulates
 * Pacemaker's calculation and turns the outcomes into such a list.
 *
 * Pacemaker places a resource after the resources that it is colocated with. For each node, it adds the
 * scores of the resources that depend on this one, and chooses the node with the highest total. Among equal
 * nodes, it prefers the current one, then the one with the fewest resources, and then the first by name. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define UNITS_MAX       (4 * GROUPS_MAX)
#define PROMOTION_SCORE 100 /* promotion score that the agent is assumed to set on every node */
#define NEVER           (-(double)PCM_INFINITY)

/* The placement of one unit in one simulated situation. */
struct seat {
        unsigned runs;       /* bit N: the unit has an instance on node N */
        int active;          /* node of the only or the promoted instance; -1 if none */
        int rank[NODES_MAX]; /* the number of the instance on each node */
        double weight[NODES_MAX];
        /* An idle unit is stopped or colocated with a stopped unit, so it occupies no node. */
        bool begun, idle;
};

/* One simulated placement of all units, for a given set of available nodes. */
struct round {
        struct pcm *p;
        unsigned absent; /* bit N: node N is offline or in standby */
        /* previous placement, indexed by unit position; NULL if nothing runs yet */
        const struct seat *before;
        struct seat *seat;
        int count[NODES_MAX];
        long long room[NODES_MAX];
};

static double add(double a, double b)
{
        if (a <= NEVER || b <= NEVER)
                return NEVER;
        return a >= PCM_INFINITY || b >= PCM_INFINITY ? PCM_INFINITY : fmax(NEVER, fmin(a + b, PCM_INFINITY));
}

static int current(const struct round *r, const struct pcm_unit *u)
{
        return r->before ? r->before[u->position].active : -1;
}

static double own_score(const struct round *r, const struct pcm_unit *u, int node)
{
        return r->absent & 1U << node ? NEVER
                                      : add(u->score[node], node == current(r, u) ? u->stickiness : 0);
}

static bool any_usable(const struct round *r, const double *weight)
{
        for (int n = 0; n < r->p->node_count; n++)
                if (weight[n] >= 0)
                        return true;
        return false;
}

/* Adds to `weight`, for each node, the scores of the units that are colocated with `u`, directly or
 * indirectly. `root` is the unit that is being placed. A unit is skipped if its scores would leave no usable
 * node. */
static void merge_dependents(struct round *r, struct pcm_unit *root, struct pcm_unit *u, double sign,
                             double *weight)
{
        u->visit = r->p->visit;
        for (const struct pcm_colocation *c = u->dependents; c; c = c->next_dependent) {
                double factor = sign * add(c->score, 0) / PCM_INFINITY, work[NODES_MAX];
                if (c->dependent->visit == r->p->visit || c->on_replica || c->dependent->stopped)
                        continue;
                for (int n = 0; n < r->p->node_count; n++) {
                        double score = own_score(r, c->dependent, n), part = factor * score;
                        part = part != 0 && fabs(part) < 1 ? copysign(1, factor) : round(part);
                        work[n] = factor < 0 && score < 0 ? weight[n] : add(weight[n], part);
                        if ((root->promoted || root->everywhere) && work[n] < 0 && weight[n] >= 0)
                                work[n] = weight[n] > 0; /* A dependent never keeps a clone off a node. */
                }
                if (!any_usable(r, work))
                        continue;
                memcpy(weight, work, (size_t)r->p->node_count * sizeof(*work));
                root->sticky |= c->dependent->stickiness > 0;
                merge_dependents(r, root, c->dependent, factor < 0 ? -1 : 1, weight);
        }
}

static void apply_colocation(const struct round *r, const struct pcm_colocation *c, double *weight)
{
        const struct seat *other = &r->seat[c->primary->position];
        unsigned active = other->active < 0 ? 0 : 1U << other->active;
        unsigned nodes = c->on_replica ? other->runs & ~active : c->on_promoted ? active : other->runs;
        double work[NODES_MAX];

        for (int n = 0; n < r->p->node_count; n++)
                if (c->score == INFINITY)
                        work[n] = nodes & 1U << n ? weight[n] : NEVER;
                else
                        work[n] = nodes & 1U << n ? add(weight[n], c->score) : weight[n];
        if (isinf(c->score) || any_usable(r, work))
                memcpy(weight, work, (size_t)r->p->node_count * sizeof(*work));
}

static bool is_better(const struct round *r, const double *weight, int stay, int a, int b)
{
        if (weight[a] != weight[b])
                return weight[a] > weight[b];
        if (a == stay || b == stay)
                return a == stay;
        if (r->p->strategy == PCM_BALANCED && r->room[a] != r->room[b])
                return r->room[a] > r->room[b];
        if (r->p->strategy != PCM_MINIMAL && r->count[a] != r->count[b])
                return r->count[a] < r->count[b];
        return strcmp(r->p->uname[a], r->p->uname[b]) < 0;
}

/* Places one more instance of the unit on the best node in the bit mask `among`. Returns that node, or -1 if
 * none is usable. */
static int place_instance(struct round *r, const struct pcm_unit *u, unsigned among)
{
        struct seat *s = &r->seat[u->position];
        int best = -1;

        for (int n = 0; n < r->p->node_count; n++)
                if (among & ~s->runs & 1U << n && s->weight[n] >= 0 && u->load <= r->room[n] &&
                    (best < 0 || is_better(r, s->weight, current(r, u), n, best)))
                        best = n;
        if (best < 0)
                return -1;
        s->rank[best] = r->before && r->before[u->position].runs & 1U << best
                                ? r->before[u->position].rank[best]
                                : (r->before ? NODES_MAX : 0) + __builtin_popcount(s->runs);
        s->runs |= 1U << best;
        r->count[best] += s->idle ? 0 : u->size;
        r->room[best] -= s->idle ? 0 : u->load;
        return best;
}

static void promote(struct round *r, struct pcm_unit *u)
{
        struct seat *s = &r->seat[u->position];

        for (const struct pcm_colocation *c = u->primaries; c; c = c->next_primary)
                if (c->of_promoted)
                        apply_colocation(r, c, s->weight);
        for (int n = 0; n < r->p->node_count; n++) {
                int best = s->active;
                if (!(s->runs & 1U << n) || s->weight[n] < 0)
                        continue;
                if (best < 0 || s->weight[n] > s->weight[best] ||
                    (s->weight[n] == s->weight[best] && best != current(r, u) &&
                     (n == current(r, u) || s->rank[n] < s->rank[best])))
                        s->active = n;
        }
}

static void assign(struct round *r, struct pcm_unit *u)
{
        struct seat *s = &r->seat[u->position];

        if (s->begun)
                return;
        *s = (struct seat){.begun = true, .active = -1, .idle = u->stopped || u->unmanaged};
        for (int n = 0; n < r->p->node_count; n++)
                s->weight[n] = u->promoted && !(r->absent & 1U << n) ? add(u->score[n], PROMOTION_SCORE)
                                                                     : own_score(r, u, n);
        for (const struct pcm_colocation *c = u->primaries; c; c = c->next_primary) {
                assign(r, c->primary);
                s->idle |= c->score == INFINITY && r->seat[c->primary->position].idle;
                if (!c->of_promoted && (c->score == INFINITY || !r->seat[c->primary->position].idle))
                        apply_colocation(r, c, s->weight);
        }
        r->p->visit++;
        merge_dependents(r, u, u, 1, s->weight);
        if (!u->promoted && !u->everywhere) {
                s->active = place_instance(r, u, ~0U);
                return;
        }
        unsigned running = r->before ? r->before[u->position].runs : 0;
        for (int i = 0; i < u->copies; i++)
                if (place_instance(r, u, running) < 0)
                        place_instance(r, u, ~0U);
        if (u->promoted)
                promote(r, u);
}

static const struct seat *play(struct pcm *p, struct pcm_unit *const *unit, int count,
                               const struct seat *before, unsigned absent)
{
        struct round r = {p,   absent, before, arena_new(&p->im->arena, (size_t)count * sizeof(*r.seat)),
                          {0}, {0}};

        memcpy(r.room, p->capacity, sizeof(r.room));
        /* Place the running resources that have stickiness first, so that they keep their share of the
         * capacity. */
        for (int i = 0; i < count && p->measure; i++)
                if (unit[i]->stickiness > 0 && current(&r, unit[i]) >= 0 &&
                    !(absent & 1U << current(&r, unit[i])))
                        assign(&r, unit[i]);
        for (int i = 0; i < count; i++)
                assign(&r, unit[i]);
        return r.seat;
}

/* --- from the outcomes to a list of nodes --- */

static void append(struct pcm_unit *u, int node)
{
        for (int i = 0; i < u->node_count; i++)
                if (u->node[i] == node)
                        return;
        if (node >= 0 && u->score[node] != -INFINITY)
                u->node[u->node_count++] = node;
}

/* Appends the nodes in the bit mask `among` by descending weight. Nodes with equal weights stay in file
 * order. */
static void append_by_weight(const struct pcm *p, struct pcm_unit *u, const double *weight, unsigned among)
{
        for (among &= (1U << p->node_count) - 1; among;) {
                int best = __builtin_ctz(among);
                for (int n = 0; n < p->node_count; n++)
                        best = among & 1U << n && weight[n] > weight[best] ? n : best;
                append(u, best);
                among &= ~(1U << best);
        }
}

/* Builds the unit's node list from the predicted placements. Pacemaker does not use a node whose total score
 * is negative, even if that score is finite. */
static void list_nodes(const struct pcm *p, struct pcm_unit *u, const struct seat *healthy,
                       const struct seat *const *without)
{
        const struct seat *s = &healthy[u->position];
        unsigned usable = 0, spare = 0;

        for (int n = 0; n < p->node_count; n++) {
                usable |= u->score[n] >= 0 ? 1U << n : 0;
                spare |= without[n][u->position].runs;
        }
        append(u, s->active);
        if (s->active >= 0)
                append(u, without[s->active][u->position].active);
        append_by_weight(p, u, s->weight, s->runs);
        if (u->everywhere || u->promoted)
                append_by_weight(p, u, s->weight, spare);
        append_by_weight(p, u, s->weight, usable | spare);
}

/* Sets `u->deviation` to describe the first predicted behavior of Pacemaker that an ordered list of nodes
 * cannot reproduce. `healthy` is the placement with all nodes online, and without[n] is the placement after
 * node n has failed. */
static void find_deviation(const struct pcm *p, struct pcm_unit *u, const struct seat *healthy,
                           const struct seat *const *without, unsigned standby)
{
        const struct seat *s = &healthy[u->position];
        int usable = 0;

        for (int i = 0; i < u->node_count; i++)
                usable += !(standby & 1U << u->node[i]);
        if (!usable)
                return;
        if (u->everywhere ? !s->runs : s->active < 0) {
                u->deviation = "Pacemaker would find no node for the resource even with all nodes online";
                return;
        }
        for (int n = 0; n < p->node_count && !u->deviation && !u->everywhere; n++) {
                int to = without[n][u->position].active;
                /* Set if another group displaces this one, which haven reproduces through its constraints. */
                bool yields = false;
                for (const struct pcm_colocation *c = u->primaries; c; c = c->next_primary)
                        yields |= c->score < 0 ? isinf(c->score)
                                               : isinf(c->score) &&
                                                         without[n][c->primary->position].active == to &&
                                                         !c->primary->everywhere;
                if (n != s->active && to >= 0 && to != s->active && !yields)
                        u->deviation = arena_format(
                                &p->im->arena,
                                "if node %s fails, Pacemaker would move the resource from %s to %s",
                                p->node[n], p->node[s->active], p->node[to]);
                else if (to < 0 && usable > 1 && !yields)
                        u->deviation = arena_format(&p->im->arena,
                                                    "if node %s fails, Pacemaker would stop the resource",
                                                    p->node[n]);
        }
}

static bool has_tie(const struct pcm_unit *u, const struct seat *s)
{
        for (int i = 0; i < u->node_count && (!u->everywhere || u->copies < u->node_count); i++)
                for (int k = 0; k < i; k++)
                        if (s->weight[u->node[i]] >= 0 && s->weight[u->node[i]] == s->weight[u->node[k]])
                                return true;
        return false;
}

static int by_priority(const void *a, const void *b)
{
        const struct pcm_unit *x = *(struct pcm_unit *const *)a, *y = *(struct pcm_unit *const *)b;

        return x->priority != y->priority ? (x->priority < y->priority ? 1 : -1) : x->position - y->position;
}

/* Computes the node lists of all units as if the nodes in `standby` could run nothing. */
static void predict(struct pcm *p, struct pcm_unit *const *unit, int count, unsigned standby)
{
        const struct seat *cold = play(p, unit, count, NULL, standby),
                          *healthy = play(p, unit, count, cold, standby);
        const struct seat *without[NODES_MAX] = {0}, *back[NODES_MAX] = {0};

        for (int n = 0; n < p->node_count; n++) {
                without[n] = play(p, unit, count, healthy, standby | 1U << n);
                back[n] = play(p, unit, count, without[n], standby);
        }
        for (struct pcm_unit *u = p->unit; u; u = u->next) {
                int home = healthy[u->position].active;
                list_nodes(p, u, healthy, without);
                if (!u->deviation && !healthy[u->position].idle)
                        find_deviation(p, u, healthy, without, standby);
                u->tied |= has_tie(u, &cold[u->position]) ||
                           (home >= 0 && has_tie(u, &without[home][u->position]));
                u->stays |= (u->sticky || u->stickiness > 0) && home >= 0 &&
                            back[home][u->position].active != home;
        }
}

/* Adjusts the node lists for the nodes that are in standby. A node in standby keeps the position that it has
 * in the list computed with all nodes online. The remaining positions are filled with the other nodes, in the
 * order that results when the standby nodes are absent. */
static void predict_standby(struct pcm *p, struct pcm_unit *const *unit, int count)
{
        int(*online)[NODES_MAX] = arena_new(&p->im->arena, (size_t)count * sizeof(*online)),
        length[UNITS_MAX];

        for (int i = 0; i < count; i++) {
                memcpy(online[i], unit[i]->node, sizeof(online[i]));
                length[i] = unit[i]->node_count;
                unit[i]->node_count = 0;
        }
        predict(p, unit, count, p->standby);
        for (int i = 0; i < count; i++) {
                struct pcm_unit *u = unit[i];
                int now[NODES_MAX], left = 0, used = 0;
                for (int k = 0; k < u->node_count; k++)
                        if (!(p->standby & 1U << u->node[k]))
                                now[left++] = u->node[k];
                u->node_count = 0;
                for (int k = 0; k < length[i]; k++)
                        append(u,
                               p->standby & 1U << online[i][k] || used == left ? online[i][k] : now[used++]);
                while (used < left)
                        append(u, now[used++]);
        }
}

void pcm_schedule(struct pcm *p)
{
        struct pcm_unit *unit[UNITS_MAX] = {0};
        int count = 0;

        for (struct pcm_unit *u = p->unit; u; u = u->next)
                if (count++ < UNITS_MAX)
                        unit[count - 1] = u;
        if (count > UNITS_MAX) { /* Far more units than haven accepts, so skip the simulation. */
                for (struct pcm_unit *u = p->unit; u; u = u->next)
                        append_by_weight(p, u, u->score, ~0U);
                return;
        }
        qsort(unit, (size_t)count, sizeof(struct pcm_unit *), by_priority);
        predict(p, unit, count, 0);
        if (p->standby)
                predict_standby(p, unit, count);
}
