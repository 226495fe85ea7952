/* Imports Pacemaker's order constraints as 'restart-with' or 'after', and its colocation constraints as
 * 'with' or 'apart'. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include <math.h>
#include <string.h>

/* One resource of a constraint, with its action (order) or role (colocation). */
struct side {
        struct pcm_unit *unit; /* NULL if no resource has that name */
        const char *qualifier, *id;
};

/* Handles one pair of resources in a constraint. In an order, `a` starts before `b`. In a colocation, `a` is
 * placed relative to `b`. `scored` is the element that has the score. */
typedef void relation(struct pcm *p, const struct directive *e, const struct directive *scored, struct side a,
                      struct side b);

static struct side side_of(const struct pcm *p, const struct directive *ref, bool order)
{
        return (struct side){names_find(&p->units, element_get(ref, "id")),
                             element_get(ref->in, order ? "action" : "role"), element_get(ref, "id")};
}

static double score_of(const struct directive *scored)
{
        return *element_get(scored, "score") ? pcm_score(element_get(scored, "score")) : INFINITY;
}

/* Calls `on_pair` for the pairs of resources within a sequential resource set. Each member is paired with its
 * neighbor only. If the members must be apart (a negative score), each is paired with all others, because
 * that relation is not transitive. */
static void pairs_within(struct pcm *p, const struct directive *e, const struct directive *set,
                         relation *on_pair)
{
        const struct directive *scored = *element_get(set, "score") ? set : e;
        bool order = element_is(e, "rsc_order"), all = !order && score_of(scored) < 0;
        bool forward = order || strcmp(element_get(set, "ordering"), "listed") == 0;

        for (const struct directive *a = set->first; a; a = a->next) {
                int count = 0;
                for (const struct directive *b = a->next; b && count++ < (all ? GROUPS_MAX : 1); b = b->next)
                        on_pair(p, e, scored, side_of(p, forward ? a : b, order),
                                side_of(p, forward ? b : a, order));
        }
}

/* Calls `on_pair` for the pairs of resources between `set` and the following set. From a sequential set, only
 * the member at the boundary is used, because the other pairs follow by transitivity. All members are used if
 * the set is not sequential, or if the resources must be apart. */
static void pairs_between(struct pcm *p, const struct directive *e, const struct directive *set,
                          relation *on_pair)
{
        const struct directive *next = set->next;
        bool order = element_is(e, "rsc_order"), all = !order && score_of(e) < 0;
        bool all_a = all || pcm_is_false(element_get(set, "sequential")),
             all_b = all || pcm_is_false(element_get(next, "sequential"));
        int count = 0;

        for (const struct directive *a = all_a || !order ? set->first : set->last; a;
             a = all_a ? a->next : NULL)
                for (const struct directive *b = all_b || order ? next->first : next->last;
                     b && count++ < GROUPS_MAX * GROUPS_MAX; b = all_b ? b->next : NULL)
                        on_pair(p, e, e, side_of(p, a, order), side_of(p, b, order));
}

static void pairs(struct pcm *p, const struct directive *e, relation *on_pair)
{
        bool order = element_is(e, "rsc_order");
        const char *first = element_get(e, order ? "first" : "rsc");

        if (*first) {
                struct side a = {names_find(&p->units, first),
                                 element_get(e, order ? "first-action" : "rsc-role"), first};
                struct side b = {names_find(&p->units, element_get(e, order ? "then" : "with-rsc")),
                                 element_get(e, order ? "then-action" : "with-rsc-role"),
                                 element_get(e, order ? "then" : "with-rsc")};
                if (order && !*b.qualifier)
                        b.qualifier = a.qualifier;
                on_pair(p, e, e, a, b);
                return;
        }
        for (const struct directive *set = e->first; set; set = set->next) {
                if (!pcm_is_false(element_get(set, "sequential")))
                        pairs_within(p, e, set, on_pair);
                if (set->next)
                        pairs_between(p, e, set, on_pair);
        }
}

/* Returns why the order cannot be written as 'after', or NULL if it can. */
static const char *order_obstacle(const struct directive *e, struct side a, struct side b)
{
        if (pcm_action_stops(a.qualifier) != pcm_action_stops(b.qualifier))
                return "haven cannot make the start of one group wait for the stop of another group, or the reverse";
        if (pcm_action_stops(a.qualifier) && pcm_is_false(element_get(e, "symmetrical")))
                return "haven always stops groups in the reverse of their start order";
        return NULL;
}

static const char *colocation_obstacle(const struct directive *e, double score, struct side a, struct side b)
{
        if (!isinf(score))
                return "this constraint has a finite score, which makes it a preference, but haven's "
                       "placement settings 'with' and 'apart' are always mandatory";
        if (pcm_role_is_unpromoted(a.qualifier) || pcm_role_is_unpromoted(b.qualifier))
                return "haven cannot place a group relative to an unpromoted instance (a replica) of a "
                       "promotable resource";
        if (score < 0 && (a.unit->everywhere || b.unit->everywhere))
                return "the constraint involves a clone, which became a group that runs on every node, and haven's "
                       "'apart' cannot refer to such a group; give the two groups 'nodes' lists that have no node in common";
        if (a.unit->everywhere && !b.unit->everywhere)
                return "the clone became a group that runs on every node, and such a group cannot follow another group to one node";
        if (score < 0 && *element_get(e, "node-attribute"))
                return "the constraint compares a node attribute, but haven's 'apart' only keeps groups on different nodes";
        return NULL;
}

static void add_link(struct pcm *p, struct pcm_link **list, struct pcm_unit *to)
{
        struct pcm_link *l = arena_new(&p->im->arena, sizeof(*l));

        *l = (struct pcm_link){to, *list};
        *list = l;
}

static bool is_optional(const struct directive *order)
{
        const char *kind = element_get(order, "kind");

        return *kind ? strcasecmp(kind, "Mandatory") != 0 : score_of(order) <= 0;
}

static void link_order(struct pcm *p, const struct directive *e, const struct directive *scored,
                       struct side a, struct side b)
{
        bool stops = pcm_action_stops(a.qualifier);
        struct pcm_unit *first = stops ? b.unit : a.unit, *then = stops ? a.unit : b.unit;

        if (!first || !then || first == then || order_obstacle(e, a, b))
                return;
        add_link(p, &first->later, then);
        if (!is_optional(e))
                add_link(p, &then->needs, first);
}

static void link_colocation(struct pcm *p, const struct directive *e, const struct directive *scored,
                            struct side a, struct side b)
{
        if (!a.unit || !b.unit || a.unit == b.unit || score_of(scored) == 0)
                return;
        struct pcm_colocation *c = arena_new(&p->im->arena, sizeof(*c));
        *c = (struct pcm_colocation){.dependent = a.unit,
                                     .primary = b.unit,
                                     .score = score_of(scored),
                                     .of_promoted = a.unit->promoted && pcm_role_is_promoted(a.qualifier),
                                     .on_promoted = b.unit->promoted && pcm_role_is_promoted(b.qualifier),
                                     .on_replica = b.unit->promoted && pcm_role_is_unpromoted(b.qualifier),
                                     .next_primary = a.unit->primaries,
                                     .next_dependent = b.unit->dependents};
        a.unit->primaries = b.unit->dependents = c;
        if (c->score != INFINITY || pcm_role_is_unpromoted(a.qualifier) ||
            pcm_role_is_unpromoted(b.qualifier))
                return;
        add_link(p, &a.unit->with, b.unit);
        add_link(p, &b.unit->followers, a.unit);
}

static void add_name(struct pcm *p, struct item *group, const char *word, const char *title)
{
        const char *said = arena_format(&p->im->arena, "%s %s %s", group->title, word, title);

        if (!names_find(&p->said, said))
                pcm_group_set(p, group, word, title, true);
        names_put(&p->said, said, group);
}

static bool are_two_groups(struct side a, struct side b)
{
        return a.unit && b.unit && a.unit->item && b.unit->item && a.unit->item != b.unit->item;
}

/* Returns why a mandatory order cannot be written as 'restart-with', or NULL if it can. */
static const char *restart_obstacle(const struct pcm *p, struct side first, struct side then)
{
        if (first.unit->promoted && strcasecmp(first.qualifier, "promote") != 0 &&
            strcasecmp(first.qualifier, "demote") != 0)
                return "waits for the promoted instance, whereas Pacemaker waits only until the instances have started";
        if (!first.unit->everywhere)
                return NULL;
        bool local = !item_find(first.unit->item, "instances");
        for (int n = 0; n < p->node_count; n++)
                local &= item_has(first.unit->item, "nodes", p->node[n]) ||
                         !(item_has(then.unit->item, "nodes", p->node[n]) || then.unit->condition);
        return local ? NULL : "waits for an instance on any node";
}

static bool accepts_any(const struct directive *order)
{
        for (const struct directive *set = order->first; set; set = set->next)
                if (pcm_is_false(element_get(set, "require-all")))
                        return true;
        return false;
}

static void take_order(struct pcm *p, const struct directive *e, const struct directive *scored,
                       struct side a, struct side b)
{
        const char *why = order_obstacle(e, a, b);

        if (why)
                pcm_explain(p, e, "%s", why);
        if (why || !are_two_groups(a, b))
                return;
        bool stops = pcm_action_stops(a.qualifier), optional = is_optional(e),
             one_way = pcm_is_false(element_get(e, "symmetrical"));
        struct item *first = (stops ? b : a).unit->item, *then = (stops ? a : b).unit->item;
        const struct pcm_unit *awaited = (stops ? b : a).unit;
        if (optional && (awaited->stopped || awaited->blocked || awaited->unmanaged)) {
                pcm_explain(
                        p, e,
                        "the order is optional, but with the setting 'after', group %s would wait for group %s, which does not start",
                        then->title, first->title);
                return;
        }
        why = restart_obstacle(p, stops ? b : a, stops ? a : b);
        add_name(p, then, optional || one_way || why ? "after" : "restart-with", first->title);
        if (accepts_any(e))
                remark(p->im, REMARK_OTHER, e->at, NULL,
                       "order %.100s: with require-all = false, Pacemaker waits for any one resource of a set, but haven waits for "
                       "all of them; remove the optional ones from the 'after' and 'restart-with' settings",
                       element_get(e, "id"));
        if (stops && (awaited->stopped || awaited->blocked))
                remark(p->im, REMARK_OTHER, e->at, then,
                       "order %.100s: Pacemaker can start the resources independently, but group %s waits for group %s, which is stopped",
                       element_get(e, "id"), then->title, first->title);
        if (optional)
                remark(p->im, REMARK_OTHER, e->at, then,
                       "order %.100s is optional, but it became the mandatory setting 'after', so group %s "
                       "always waits for group %s to start",
                       element_get(e, "id"), then->title, first->title);
        else if (why && !one_way)
                remark(p->im, REMARK_OTHER, e->at, then,
                       "order %.100s: group %s has 'after = %s' and %s. Unlike Pacemaker, haven does not restart or "
                       "stop group %s together with group %s; check that the dependent resources can keep running "
                       "during such a restart or stop",
                       element_get(e, "id"), then->title, first->title, why, then->title, first->title);
}

/* Adds a remark if haven's `with` is stricter than the Pacemaker colocation that it replaces. `with` always
 * requires the same node, always refers to the promoted instance, and binds both groups to each other. */
static void report_narrowing(struct pcm *p, const struct directive *e, struct side a, struct side b)
{
        const char *why = NULL, *attribute = element_get(e, "node-attribute");

        for (int i = 0; i < b.unit->node_count && !b.unit->everywhere; i++)
                if (!item_has(a.unit->item, "nodes", p->node[b.unit->node[i]]))
                        why = arena_format(
                                &p->im->arena,
                                "Pacemaker can run %.100s alone on node %s, where %.100s is not allowed",
                                b.unit->id, p->node[b.unit->node[i]], a.unit->id);
        if (b.unit->promoted && !pcm_role_is_promoted(b.qualifier))
                why = arena_format(&p->im->arena,
                                   "Pacemaker accepts any instance of %.100s, and not only the promoted one",
                                   b.unit->id);
        if (pcm_is_later_member(a.unit, a.id))
                why = arena_format(
                        &p->im->arena,
                        "Pacemaker can run the members before %.100s in its resource group on another node",
                        a.id);
        if (*attribute && strcmp(attribute, "#uname") != 0)
                why = arena_format(
                        &p->im->arena,
                        "Pacemaker allows different nodes if they have the same value of attribute '%.60s'",
                        attribute);
        if (why)
                remark(p->im, REMARK_OTHER, e->at, NULL,
                       "colocation %.100s: %s. haven always runs groups %s and %s on the same node; check the result with 'haven prove'",
                       element_get(e, "id"), why, a.unit->item->title, b.unit->item->title);
}

static void take_colocation(struct pcm *p, const struct directive *e, const struct directive *scored,
                            struct side a, struct side b)
{
        double score = score_of(scored);

        if (!are_two_groups(a, b))
                return;
        const char *why = colocation_obstacle(e, score, a, b);
        if (why) {
                pcm_explain(p, e, "%s", why);
                return;
        }
        add_name(p, a.unit->item, score > 0 ? "with" : "apart", b.unit->item->title);
        if (score > 0)
                report_narrowing(p, e, a, b);
}

static void each_constraint(struct pcm *p, relation *on_order, relation *on_colocation)
{
        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (element_is(e, "rsc_order"))
                        pairs(p, e, on_order);
                else if (element_is(e, "rsc_colocation"))
                        pairs(p, e, on_colocation);
}

void pcm_link_units(struct pcm *p)
{
        each_constraint(p, link_order, link_colocation);
}

void pcm_constraints(struct pcm *p)
{
        each_constraint(p, take_order, take_colocation);
}
