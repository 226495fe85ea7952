/* Predicts where Pacemaker runs each resource: in the healthy cluster, after the failure of each node, and
 * when that node returns. The tests in bench/cibs compare the predictions with crm_simulate.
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

#define SIMULATED_RESOURCES_MAX (4 * GROUPS_MAX)
#define PROMOTION_SCORE         100 /* promotion score that the agent is assumed to set on every node */
#define SCORE_MINUS_INFINITY    (-(double)PCM_INFINITY)

/* Where one top-level Pacemaker resource runs in one run of the scheduler simulation. */
struct resource_placement {
        unsigned running_on; /* bit N: the resource has an instance on node N */
        int active;          /* node of the only or the promoted instance; -1 if none */
        /* the index of the clone instance on each node; breaks ties when choosing the instance to promote */
        int instance_number[NODES_MAX];
        double weight[NODES_MAX];
        /* `visited` is set once the resource has been placed. `idle` means that it is stopped or unmanaged,
         * or must run with such a resource, and therefore adds nothing to a node's load. */
        bool visited, idle;
};

/* One simulated placement of all top-level resources, for a given set of available nodes. */
struct scheduler_run {
        struct pcm_importer *importer;
        unsigned absent; /* bit N: node N is offline or in standby */
        /* where the resources ran before this simulation step, indexed by their `position`; NULL if nothing
         * runs yet */
        const struct resource_placement *previous;
        struct resource_placement *placement;
        int count[NODES_MAX];
        long long free_capacity[NODES_MAX];
};

static double add_scores(double a, double b)
{
        if (a <= SCORE_MINUS_INFINITY || b <= SCORE_MINUS_INFINITY)
                return SCORE_MINUS_INFINITY;
        return a >= PCM_INFINITY || b >= PCM_INFINITY ? PCM_INFINITY
                                                      : fmax(SCORE_MINUS_INFINITY, fmin(a + b, PCM_INFINITY));
}

static int current_node(const struct scheduler_run *r, const struct pcm_top_resource *top)
{
        return r->previous ? r->previous[top->position].active : -1;
}

static double base_node_score(const struct scheduler_run *r, const struct pcm_top_resource *top, int node)
{
        return r->absent & 1U << node
                       ? SCORE_MINUS_INFINITY
                       : add_scores(top->score[node], node == current_node(r, top) ? top->stickiness : 0);
}

static bool has_usable_node(const struct scheduler_run *r, const double *weight)
{
        for (int n = 0; n < r->importer->node_count; n++)
                if (weight[n] >= 0)
                        return true;
        return false;
}

/* Adds to each node's entry in `weight` the scores of the resources that are colocated with `top`, directly or
 * indirectly. `root` is the resource that is being placed. A colocated resource is ignored if its scores
 * would leave no usable node. */
static void merge_dependent_scores(struct scheduler_run *r, struct pcm_top_resource *root,
                                   struct pcm_top_resource *top, double sign, double *weight)
{
        top->visit_id = r->importer->visit_id;
        for (const struct pcm_colocation *c = top->dependents; c; c = c->next_dependent) {
                double factor = sign * add_scores(c->score, 0) / PCM_INFINITY, work[NODES_MAX];
                if (c->dependent->visit_id == r->importer->visit_id || c->with_unpromoted ||
                    c->dependent->stopped)
                        continue;
                for (int n = 0; n < r->importer->node_count; n++) {
                        double score = base_node_score(r, c->dependent, n), part = factor * score;
                        part = part != 0 && fabs(part) < 1 ? copysign(1, factor) : round(part);
                        work[n] = factor < 0 && score < 0 ? weight[n] : add_scores(weight[n], part);
                        if ((root->promotable || root->everywhere) && work[n] < 0 && weight[n] >= 0)
                                /* Keep the score non-negative, because a resource that is colocated with a
                                 * clone never bans that clone from a node. */
                                work[n] = weight[n] > 0;
                }
                if (!has_usable_node(r, work))
                        continue;
                memcpy(weight, work, (size_t)r->importer->node_count * sizeof(*work));
                root->has_sticky_dependent |= c->dependent->stickiness > 0;
                merge_dependent_scores(r, root, c->dependent, factor < 0 ? -1 : 1, weight);
        }
}

static void apply_colocation(const struct scheduler_run *r, const struct pcm_colocation *c, double *weight)
{
        const struct resource_placement *other = &r->placement[c->primary->position];
        unsigned active = other->active < 0 ? 0 : 1U << other->active;
        unsigned nodes = c->with_unpromoted ? other->running_on & ~active
                         : c->with_promoted ? active
                                            : other->running_on;
        double work[NODES_MAX];

        for (int n = 0; n < r->importer->node_count; n++)
                if (c->score == INFINITY)
                        work[n] = nodes & 1U << n ? weight[n] : SCORE_MINUS_INFINITY;
                else
                        work[n] = nodes & 1U << n ? add_scores(weight[n], c->score) : weight[n];
        if (isinf(c->score) || has_usable_node(r, work))
                memcpy(weight, work, (size_t)r->importer->node_count * sizeof(*work));
}

static bool is_better_node(const struct scheduler_run *r, const double *weight, int stay, int a, int b)
{
        if (weight[a] != weight[b])
                return weight[a] > weight[b];
        if (a == stay || b == stay)
                return a == stay;
        if (r->importer->strategy == PCM_STRATEGY_BALANCED && r->free_capacity[a] != r->free_capacity[b])
                return r->free_capacity[a] > r->free_capacity[b];
        if (r->importer->strategy != PCM_STRATEGY_MINIMAL && r->count[a] != r->count[b])
                return r->count[a] < r->count[b];
        return strcmp(r->importer->uname[a], r->importer->uname[b]) < 0;
}

/* Places one more instance of the resource `top` on the best node in the bit mask `among`. Returns that node,
 * or -1 if none is usable. */
static int place_instance(struct scheduler_run *r, const struct pcm_top_resource *top, unsigned among)
{
        struct resource_placement *placement = &r->placement[top->position];
        int best = -1;

        for (int n = 0; n < r->importer->node_count; n++)
                if (among & ~placement->running_on & 1U << n && placement->weight[n] >= 0 &&
                    top->load <= r->free_capacity[n] &&
                    (best < 0 || is_better_node(r, placement->weight, current_node(r, top), n, best)))
                        best = n;
        if (best < 0)
                return -1;
        placement->instance_number[best] =
                r->previous && r->previous[top->position].running_on & 1U << best
                        ? r->previous[top->position].instance_number[best]
                        : (r->previous ? NODES_MAX : 0) + __builtin_popcount(placement->running_on);
        placement->running_on |= 1U << best;
        r->count[best] += placement->idle ? 0 : top->active_members;
        r->free_capacity[best] -= placement->idle ? 0 : top->load;
        return best;
}

static void choose_promoted_node(struct scheduler_run *r, struct pcm_top_resource *top)
{
        struct resource_placement *placement = &r->placement[top->position];

        for (const struct pcm_colocation *c = top->primaries; c; c = c->next_primary)
                if (c->dependent_promoted)
                        apply_colocation(r, c, placement->weight);
        for (int n = 0; n < r->importer->node_count; n++) {
                int best = placement->active;
                if (!(placement->running_on & 1U << n) || placement->weight[n] < 0)
                        continue;
                if (best < 0 || placement->weight[n] > placement->weight[best] ||
                    (placement->weight[n] == placement->weight[best] && best != current_node(r, top) &&
                     (n == current_node(r, top) ||
                      placement->instance_number[n] < placement->instance_number[best])))
                        placement->active = n;
        }
}

static void place_resource(struct scheduler_run *r, struct pcm_top_resource *top)
{
        struct resource_placement *placement = &r->placement[top->position];

        if (placement->visited)
                return;
        *placement = (struct resource_placement){
                .visited = true, .active = -1, .idle = top->stopped || top->unmanaged};
        for (int n = 0; n < r->importer->node_count; n++)
                placement->weight[n] = top->promotable && !(r->absent & 1U << n)
                                               ? add_scores(top->score[n], PROMOTION_SCORE)
                                               : base_node_score(r, top, n);
        for (const struct pcm_colocation *c = top->primaries; c; c = c->next_primary) {
                place_resource(r, c->primary);
                placement->idle |= c->score == INFINITY && r->placement[c->primary->position].idle;
                if (!c->dependent_promoted &&
                    (c->score == INFINITY || !r->placement[c->primary->position].idle))
                        apply_colocation(r, c, placement->weight);
        }
        r->importer->visit_id++;
        merge_dependent_scores(r, top, top, 1, placement->weight);
        if (!top->promotable && !top->everywhere) {
                placement->active = place_instance(r, top, ~0U);
                return;
        }
        unsigned running = r->previous ? r->previous[top->position].running_on : 0;
        for (int i = 0; i < top->clone_max; i++)
                if (place_instance(r, top, running) < 0)
                        place_instance(r, top, ~0U);
        if (top->promotable)
                choose_promoted_node(r, top);
}

static const struct resource_placement *simulate_placement(struct pcm_importer *p,
                                                           struct pcm_top_resource *const *unit, int count,
                                                           const struct resource_placement *before,
                                                           unsigned absent)
{
        struct scheduler_run r = {p,      absent,
                                  before, arena_alloc(&p->im->arena, (size_t)count * sizeof(*r.placement)),
                                  {0},    {0}};

        memcpy(r.free_capacity, p->capacity, sizeof(r.free_capacity));
        /* Place the running resources that have stickiness first, so that they keep their share of the
         * capacity. */
        for (int i = 0; i < count && p->load_attribute; i++)
                if (unit[i]->stickiness > 0 && current_node(&r, unit[i]) >= 0 &&
                    !(absent & 1U << current_node(&r, unit[i])))
                        place_resource(&r, unit[i]);
        for (int i = 0; i < count; i++)
                place_resource(&r, unit[i]);
        return r.placement;
}

/* --- from the outcomes to a list of nodes --- */

static void append_node(struct pcm_top_resource *top, int node)
{
        for (int i = 0; i < top->node_count; i++)
                if (top->node[i] == node)
                        return;
        if (node >= 0 && top->score[node] != -INFINITY)
                top->node[top->node_count++] = node;
}

/* Appends the nodes in the bit mask `among` to the node list of `top`, highest score (`weight`) first. Nodes
 * with equal weights stay in file order. */
static void append_nodes_by_weight(const struct pcm_importer *p, struct pcm_top_resource *top,
                                   const double *weight, unsigned among)
{
        for (among &= (1U << p->node_count) - 1; among;) {
                int best = __builtin_ctz(among);
                for (int n = 0; n < p->node_count; n++)
                        best = among & 1U << n && weight[n] > weight[best] ? n : best;
                append_node(top, best);
                among &= ~(1U << best);
        }
}

/* Builds the ordered node list of `top`: first the node that Pacemaker would choose in a healthy cluster, then
 * the failover target, then the other usable nodes. Pacemaker does not use a node whose total score is
 * negative, even if that score is finite. */
static void build_node_list(const struct pcm_importer *p, struct pcm_top_resource *top,
                            const struct resource_placement *healthy,
                            const struct resource_placement *const *without)
{
        const struct resource_placement *placement = &healthy[top->position];
        unsigned usable = 0, spare = 0;

        for (int n = 0; n < p->node_count; n++) {
                usable |= top->score[n] >= 0 ? 1U << n : 0;
                spare |= without[n][top->position].running_on;
        }
        append_node(top, placement->active);
        if (placement->active >= 0)
                append_node(top, without[placement->active][top->position].active);
        append_nodes_by_weight(p, top, placement->weight, placement->running_on);
        if (top->everywhere || top->promotable)
                append_nodes_by_weight(p, top, placement->weight, spare);
        append_nodes_by_weight(p, top, placement->weight, usable | spare);
}

/* Sets `top->placement_warning` to describe the first predicted behavior of Pacemaker that an ordered list of
 * nodes cannot reproduce. `healthy` is the placement with all nodes online, and without[n] is the placement
 * after node n has failed. */
static void find_placement_deviation(const struct pcm_importer *p, struct pcm_top_resource *top,
                                     const struct resource_placement *healthy,
                                     const struct resource_placement *const *without, unsigned standby)
{
        const struct resource_placement *placement = &healthy[top->position];
        int usable = 0;

        for (int i = 0; i < top->node_count; i++)
                usable += !(standby & 1U << top->node[i]);
        if (!usable)
                return;
        if (top->everywhere ? !placement->running_on : placement->active < 0) {
                top->placement_warning =
                        "Pacemaker would find no node for the resource even with all nodes online";
                return;
        }
        for (int n = 0; n < p->node_count && !top->placement_warning && !top->everywhere; n++) {
                int to = without[n][top->position].active;
                /* Set if a mandatory colocation or anti-colocation can explain why the resource moves or
                 * stops. haven's 'with' and 'apart' settings reproduce that, so no warning is needed. */
                bool yields = false;
                for (const struct pcm_colocation *c = top->primaries; c; c = c->next_primary)
                        yields |= c->score < 0 ? isinf(c->score)
                                               : isinf(c->score) &&
                                                         without[n][c->primary->position].active == to &&
                                                         !c->primary->everywhere;
                if (n != placement->active && to >= 0 && to != placement->active && !yields)
                        top->placement_warning = arena_format(
                                &p->im->arena,
                                "if node %s fails, Pacemaker would move the resource from %s to %s",
                                p->node[n], p->node[placement->active], p->node[to]);
                else if (to < 0 && usable > 1 && !yields)
                        top->placement_warning = arena_format(
                                &p->im->arena, "if node %s fails, Pacemaker would stop the resource",
                                p->node[n]);
        }
}

static bool has_equal_weights(const struct pcm_top_resource *top, const struct resource_placement *placement)
{
        for (int i = 0; i < top->node_count && (!top->everywhere || top->clone_max < top->node_count); i++)
                for (int k = 0; k < i; k++)
                        if (placement->weight[top->node[i]] >= 0 &&
                            placement->weight[top->node[i]] == placement->weight[top->node[k]])
                                return true;
        return false;
}

static int compare_by_priority(const void *a, const void *b)
{
        const struct pcm_top_resource *x = *(struct pcm_top_resource *const *)a,
                                      *y = *(struct pcm_top_resource *const *)b;

        return x->priority != y->priority ? (x->priority < y->priority ? 1 : -1) : x->position - y->position;
}

/* Computes the node lists of all top-level resources as if the nodes in `standby` could run nothing. */
static void predict_node_lists(struct pcm_importer *p, struct pcm_top_resource *const *unit, int count,
                               unsigned standby)
{
        const struct resource_placement *cold = simulate_placement(p, unit, count, nullptr, standby),
                                        *healthy = simulate_placement(p, unit, count, cold, standby);
        const struct resource_placement *without[NODES_MAX] = {0}, *back[NODES_MAX] = {0};

        for (int n = 0; n < p->node_count; n++) {
                without[n] = simulate_placement(p, unit, count, healthy, standby | 1U << n);
                back[n] = simulate_placement(p, unit, count, without[n], standby);
        }
        for (struct pcm_top_resource *top = p->unit; top; top = top->next) {
                int home = healthy[top->position].active;
                build_node_list(p, top, healthy, without);
                if (!top->placement_warning && !healthy[top->position].idle)
                        find_placement_deviation(p, top, healthy, without, standby);
                top->has_score_tie |= has_equal_weights(top, &cold[top->position]) ||
                                      (home >= 0 && has_equal_weights(top, &without[home][top->position]));
                top->no_failback |= (top->has_sticky_dependent || top->stickiness > 0) && home >= 0 &&
                                    back[home][top->position].active != home;
        }
}

/* Adjusts the node lists for the nodes that are in standby. A node in standby keeps the position that it has
 * in the list computed with all nodes online. The remaining positions are filled with the other nodes, in the
 * order that results when the standby nodes are absent. */
static void adjust_for_standby_nodes(struct pcm_importer *p, struct pcm_top_resource *const *unit, int count)
{
        int (*online)[NODES_MAX] = arena_alloc(&p->im->arena, (size_t)count * sizeof(*online)),
            length[SIMULATED_RESOURCES_MAX];

        for (int i = 0; i < count; i++) {
                memcpy(online[i], unit[i]->node, sizeof(online[i]));
                length[i] = unit[i]->node_count;
                unit[i]->node_count = 0;
        }
        predict_node_lists(p, unit, count, p->standby);
        for (int i = 0; i < count; i++) {
                struct pcm_top_resource *top = unit[i];
                int now[NODES_MAX], left = 0, used = 0;
                for (int k = 0; k < top->node_count; k++)
                        if (!(p->standby & 1U << top->node[k]))
                                now[left++] = top->node[k];
                top->node_count = 0;
                for (int k = 0; k < length[i]; k++)
                        append_node(top, p->standby & 1U << online[i][k] || used == left ? online[i][k]
                                                                                         : now[used++]);
                while (used < left)
                        append_node(top, now[used++]);
        }
}

void pcm_compute_node_lists(struct pcm_importer *p)
{
        struct pcm_top_resource *unit[SIMULATED_RESOURCES_MAX] = {0};
        int count = 0;

        for (struct pcm_top_resource *top = p->unit; top; top = top->next)
                if (count++ < SIMULATED_RESOURCES_MAX)
                        unit[count - 1] = top;
        /* There are far more resources than haven allows groups. Skip the simulation, and order the nodes by
         * location score alone. */
        if (count > SIMULATED_RESOURCES_MAX) {
                for (struct pcm_top_resource *top = p->unit; top; top = top->next)
                        append_nodes_by_weight(p, top, top->score, ~0U);
                return;
        }
        qsort(unit, (size_t)count, sizeof(struct pcm_top_resource *), compare_by_priority);
        predict_node_lists(p, unit, count, 0);
        if (p->standby)
                adjust_for_standby_nodes(p, unit, count);
}
