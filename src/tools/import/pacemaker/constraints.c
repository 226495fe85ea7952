/* Imports Pacemaker's order constraints as 'restart-with' or 'after', and its colocation constraints as
 * 'with', 'stop-with' or 'apart'. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/parse.h"

#include <math.h>
#include <string.h>

/* One of the two resources that a constraint relates. `qualifier` is its action in an order constraint, or
 * its role in a colocation. */
struct constraint_side {
        /* the top-level Pacemaker resource that is or contains `id`; NULL if `id` is unknown */
        struct pcm_top_resource *unit;
        const char *qualifier, *id;
};

/* Handles one pair of resources in a constraint. In an order, `a` starts before `b`. In a colocation, `a` is
 * placed relative to `b`. `scored` is the element that has the score. */
typedef void resource_pair_fn(struct pcm_importer *p, const struct directive *e,
                              const struct directive *scored, struct constraint_side a,
                              struct constraint_side b);

static struct constraint_side side_from_resource_ref(const struct pcm_importer *p,
                                                     const struct directive *ref, bool order)
{
        return (struct constraint_side){arena_map_get(&p->top_resource_by_id, element_attribute(ref, "id")),
                                        element_attribute(ref->parent, order ? "action" : "role"),
                                        element_attribute(ref, "id")};
}

static double get_constraint_score(const struct directive *scored)
{
        return *element_attribute(scored, "score") ? pcm_parse_score(element_attribute(scored, "score"))
                                                   : INFINITY;
}

/* Calls `on_pair` for the pairs of resources within a sequential resource set. Each member is paired with its
 * neighbor only. If the members must be apart (a negative score), each is paired with all others, because
 * that relation is not transitive. */
static void for_each_pair_in_set(struct pcm_importer *p, const struct directive *e,
                                 const struct directive *set, resource_pair_fn *on_pair)
{
        const struct directive *scored = *element_attribute(set, "score") ? set : e;
        bool order = element_has_name(e, "rsc_order"), all = !order && get_constraint_score(scored) < 0;
        bool forward = order || element_has_value(set, "ordering", "listed");

        for (const struct directive *a = set->first; a; a = a->next) {
                int count = 0;
                for (const struct directive *b = a->next; b && count++ < (all ? GROUPS_MAX : 1); b = b->next)
                        on_pair(p, e, scored, side_from_resource_ref(p, forward ? a : b, order),
                                side_from_resource_ref(p, forward ? b : a, order));
        }
}

/* Calls `on_pair` for the pairs of resources between `set` and the following set. From a sequential set, only
 * the first or last member is used, because the constraints within the set then imply the other pairs. All
 * members are used if the set is not sequential, or if the resources must be apart. */
static void for_each_pair_across_sets(struct pcm_importer *p, const struct directive *e,
                                      const struct directive *set, resource_pair_fn *on_pair)
{
        const struct directive *next = set->next;
        bool order = element_has_name(e, "rsc_order"), all = !order && get_constraint_score(e) < 0;
        bool all_a = all || pcm_is_false(element_attribute(set, "sequential")),
             all_b = all || pcm_is_false(element_attribute(next, "sequential"));
        int count = 0;

        for (const struct directive *a = all_a || !order ? set->first : set->last; a;
             a = all_a ? a->next : nullptr)
                for (const struct directive *b = all_b || order ? next->first : next->last;
                     b && count++ < GROUPS_MAX * GROUPS_MAX; b = all_b ? b->next : nullptr)
                        on_pair(p, e, e, side_from_resource_ref(p, a, order),
                                side_from_resource_ref(p, b, order));
}

static void for_each_resource_pair(struct pcm_importer *p, const struct directive *e,
                                   resource_pair_fn *on_pair)
{
        bool order = element_has_name(e, "rsc_order");
        const char *first = element_attribute(e, order ? "first" : "rsc");

        if (*first) {
                struct constraint_side a = {arena_map_get(&p->top_resource_by_id, first),
                                            element_attribute(e, order ? "first-action" : "rsc-role"), first};
                struct constraint_side b = {arena_map_get(&p->top_resource_by_id,
                                                          element_attribute(e, order ? "then" : "with-rsc")),
                                            element_attribute(e, order ? "then-action" : "with-rsc-role"),
                                            element_attribute(e, order ? "then" : "with-rsc")};
                if (order && !*b.qualifier)
                        b.qualifier = a.qualifier;
                on_pair(p, e, e, a, b);
                return;
        }
        for (const struct directive *set = e->first; set; set = set->next) {
                if (!pcm_is_false(element_attribute(set, "sequential")))
                        for_each_pair_in_set(p, e, set, on_pair);
                if (set->next)
                        for_each_pair_across_sets(p, e, set, on_pair);
        }
}

/* Returns true for the order "demote `a`, then stop `b`" without its reverse. */
static bool is_stop_after_demotion(const struct directive *e, struct constraint_side a,
                                   struct constraint_side b)
{
        return a.unit && b.unit && a.unit->promotable && strcasecmp(a.qualifier, "demote") == 0 &&
               strcasecmp(b.qualifier, "stop") == 0 && pcm_is_false(element_attribute(e, "symmetrical"));
}

/* Returns why the Pacemaker order constraint cannot be expressed by haven's group setting 'after', or NULL if
 * it can. */
static const char *unsupported_order_reason(const struct directive *e, struct constraint_side a,
                                            struct constraint_side b)
{
        if (pcm_is_stop_action(a.qualifier) != pcm_is_stop_action(b.qualifier))
                return "haven cannot make the start of one group wait for the stop of another group, or the reverse";
        if (is_stop_after_demotion(e, a, b))
                return "haven stops this resource before the demotion, so a replica that connects through it cannot receive the last writes; "
                       "move the addresses into the group of the promotable resource, where they stay until the demotion has ended";
        if (pcm_is_stop_action(a.qualifier) && pcm_is_false(element_attribute(e, "symmetrical")))
                return "haven always stops groups in the reverse of their start order";
        return nullptr;
}

static const char *unsupported_colocation_reason(const struct directive *e, double score,
                                                 struct constraint_side a, struct constraint_side b)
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
        if (score < 0 && *element_attribute(e, "node-attribute"))
                return "the constraint compares a node attribute, but haven's 'apart' only keeps groups on different nodes";
        return nullptr;
}

static void add_constraint_edge(struct pcm_importer *p, struct pcm_constraint_edge **list,
                                struct pcm_top_resource *to)
{
        struct pcm_constraint_edge *edge = arena_alloc(&p->im->arena, sizeof(*edge));

        *edge = (struct pcm_constraint_edge){to, *list};
        *list = edge;
}

static bool is_optional_order(const struct directive *order)
{
        const char *kind = element_attribute(order, "kind");

        return *kind ? strcasecmp(kind, "Mandatory") != 0 : get_constraint_score(order) <= 0;
}

static void record_order_constraint(struct pcm_importer *p, const struct directive *e,
                                    const struct directive *scored, struct constraint_side a,
                                    struct constraint_side b)
{
        bool stops = pcm_is_stop_action(a.qualifier);
        struct pcm_top_resource *first = stops ? b.unit : a.unit, *then = stops ? a.unit : b.unit;

        if (is_stop_after_demotion(e, a, b))
                b.unit->stops_after_demotion = a.unit;
        if (!first || !then || first == then || unsupported_order_reason(e, a, b))
                return;
        add_constraint_edge(p, &first->successors, then);
        if (!is_optional_order(e))
                add_constraint_edge(p, &then->prerequisites, first);
}

static void record_colocation(struct pcm_importer *p, const struct directive *e,
                              const struct directive *scored, struct constraint_side a,
                              struct constraint_side b)
{
        if (!a.unit || !b.unit || a.unit == b.unit || get_constraint_score(scored) == 0)
                return;
        struct pcm_colocation *c = arena_alloc(&p->im->arena, sizeof(*c));
        *c = (struct pcm_colocation){
                .dependent = a.unit,
                .primary = b.unit,
                .score = get_constraint_score(scored),
                .influence = element_attribute(e, "influence"),
                .dependent_promoted = a.unit->promotable && pcm_role_is_promoted(a.qualifier),
                .with_promoted = b.unit->promotable && pcm_role_is_promoted(b.qualifier),
                .with_unpromoted = b.unit->promotable && pcm_role_is_unpromoted(b.qualifier),
                .next_primary = a.unit->primaries,
                .next_dependent = b.unit->dependents};
        a.unit->primaries = b.unit->dependents = c;
        if (c->score != INFINITY || pcm_role_is_unpromoted(a.qualifier) ||
            pcm_role_is_unpromoted(b.qualifier))
                return;
        add_constraint_edge(p, &a.unit->with, b.unit);
        add_constraint_edge(p, &b.unit->colocated_dependents, a.unit);
}

static void add_group_relation(struct pcm_importer *p, struct import_item *group, const char *word,
                               const char *title)
{
        const char *message = arena_format(&p->im->arena, "%s %s %s", group->title, word, title);

        if (!arena_map_get(&p->added_relations, message))
                pcm_add_group_setting(p, group, word, title, true);
        arena_map_put(&p->added_relations, message, group);
}

static bool are_different_groups(struct constraint_side a, struct constraint_side b)
{
        return a.unit && b.unit && a.unit->item && b.unit->item && a.unit->item != b.unit->item;
}

/* Returns why a mandatory order constraint cannot become the setting 'restart-with', which restarts a group
 * whenever its prerequisite restarts, or NULL if it can. */
static const char *unsupported_restart_with_reason(const struct pcm_importer *p, struct constraint_side first,
                                                   struct constraint_side then)
{
        if (first.unit->promotable && !TEXT_IS_ONE_OF_NOCASE(first.qualifier, "promote", "demote"))
                return "waits for the promoted instance, whereas Pacemaker waits only until the instances have started";
        if (!first.unit->everywhere)
                return nullptr;
        bool local = !import_find_item(first.unit->item, "instances");
        for (int n = 0; n < p->node_count; n++)
                local &= import_has_value(first.unit->item, "nodes", p->node[n]) ||
                         !(import_has_value(then.unit->item, "nodes", p->node[n]) || then.unit->condition);
        return local ? nullptr : "waits for an instance on any node";
}

static bool has_require_all_false(const struct directive *order)
{
        for (const struct directive *set = order->first; set; set = set->next)
                if (pcm_is_false(element_attribute(set, "require-all")))
                        return true;
        return false;
}

static void convert_order_constraint(struct pcm_importer *p, const struct directive *e,
                                     const struct directive *scored, struct constraint_side a,
                                     struct constraint_side b)
{
        const char *why = unsupported_order_reason(e, a, b);

        if (is_stop_after_demotion(e, a, b) && b.unit->merged_into == a.unit)
                return;
        if (why)
                pcm_set_skip_reason(p, e, "%s", why);
        if (why || !are_different_groups(a, b))
                return;
        bool stops = pcm_is_stop_action(a.qualifier), optional = is_optional_order(e),
             one_way = pcm_is_false(element_attribute(e, "symmetrical"));
        struct import_item *first = (stops ? b : a).unit->item, *then = (stops ? a : b).unit->item;
        const struct pcm_top_resource *awaited = (stops ? b : a).unit;
        if (optional && (awaited->stopped || awaited->blocked || awaited->unmanaged)) {
                pcm_set_skip_reason(
                        p, e,
                        "the order is optional, but with the setting 'after', group %s would wait for group %s, which does not start",
                        then->title, first->title);
                return;
        }
        why = unsupported_restart_with_reason(p, stops ? b : a, stops ? a : b);
        add_group_relation(p, then, optional || one_way || why ? "after" : "restart-with", first->title);
        if (has_require_all_false(e))
                import_add_remark(
                        p->im, REMARK_CHANGED, e->location, nullptr,
                        "order %.100s: with require-all = false, Pacemaker waits for any one resource of a set, but haven waits for "
                        "all of them; remove the optional ones from the 'after' and 'restart-with' settings",
                        element_attribute(e, "id"));
        if (stops && (awaited->stopped || awaited->blocked))
                import_add_remark(
                        p->im, REMARK_CHANGED, e->location, then,
                        "order %.100s: Pacemaker can start the resources independently, but group %s waits for group %s, which is stopped",
                        element_attribute(e, "id"), then->title, first->title);
        if (optional)
                import_add_remark(
                        p->im, REMARK_CHANGED, e->location, then,
                        "order %.100s is optional, but it became the mandatory setting 'after', so group %s "
                        "always waits for group %s to start",
                        element_attribute(e, "id"), then->title, first->title);
        else if (why && !one_way)
                import_add_remark(
                        p->im, REMARK_CHANGED, e->location, then,
                        "order %.100s: group %s has 'after = %s' and %s. Unlike Pacemaker, haven does not restart or "
                        "stop group %s together with group %s; check that the dependent resources can keep running "
                        "during such a restart or stop",
                        element_attribute(e, "id"), then->title, first->title, why, then->title,
                        first->title);
}

/* Warns in the import report if haven's `with` is stricter than the Pacemaker colocation that it replaces.
 * `with` always requires the same node, always refers to the promoted instance, and binds both groups to each
 * other. */
static void report_stricter_colocation(struct pcm_importer *p, const struct directive *e,
                                       struct constraint_side a, struct constraint_side b)
{
        const char *why = nullptr, *attribute = element_attribute(e, "node-attribute");

        for (int i = 0; i < b.unit->node_count && !b.unit->everywhere; i++)
                if (!import_has_value(a.unit->item, "nodes", p->node[b.unit->node[i]]))
                        why = arena_format(
                                &p->im->arena,
                                "Pacemaker can run %.100s alone on node %s, where %.100s is not allowed",
                                b.unit->id, p->node[b.unit->node[i]], a.unit->id);
        if (b.unit->promotable && !pcm_role_is_promoted(b.qualifier))
                why = arena_format(&p->im->arena,
                                   "Pacemaker accepts any instance of %.100s, and not only the promoted one",
                                   b.unit->id);
        if (pcm_is_non_first_member(a.unit, a.id))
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
                import_add_remark(
                        p->im, REMARK_CHANGED, e->location, nullptr,
                        "colocation %.100s: %s. haven always runs groups %s and %s on the same node; check the result with 'haven prove'",
                        element_attribute(e, "id"), why, a.unit->item->title, b.unit->item->title);
}

static void convert_colocation(struct pcm_importer *p, const struct directive *e,
                               const struct directive *scored, struct constraint_side a,
                               struct constraint_side b)
{
        double score = get_constraint_score(scored);

        if (!are_different_groups(a, b))
                return;
        const char *why = unsupported_colocation_reason(e, score, a, b);
        if (why) {
                pcm_set_skip_reason(p, e, "%s", why);
                return;
        }
        add_group_relation(p, a.unit->item, score > 0 ? "with" : "apart", b.unit->item->title);
        if (score > 0)
                report_stricter_colocation(p, e, a, b);
}

/* Pacemaker stops a resource while the one that it must run with is disabled. An order already has that effect. */
static void convert_colocated_stop(struct pcm_importer *p, const struct directive *e,
                                   const struct directive *scored, struct constraint_side a,
                                   struct constraint_side b)
{
        if (!are_different_groups(a, b) || get_constraint_score(scored) != INFINITY)
                return;
        const char *title = b.unit->item->title;
        if (import_has_value(a.unit->item, "with", title) &&
            !import_has_value(a.unit->item, "after", title) &&
            !import_has_value(a.unit->item, "restart-with", title))
                add_group_relation(p, a.unit->item, "stop-with", title);
}

static void for_each_constraint(struct pcm_importer *p, resource_pair_fn *on_order,
                                resource_pair_fn *on_colocation)
{
        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (on_order && element_has_name(e, "rsc_order"))
                        for_each_resource_pair(p, e, on_order);
                else if (element_has_name(e, "rsc_colocation"))
                        for_each_resource_pair(p, e, on_colocation);
}

void pcm_build_constraint_graph(struct pcm_importer *p)
{
        for_each_constraint(p, record_order_constraint, record_colocation);
}

static bool leads_only_to(const struct pcm_constraint_edge *edge, const struct pcm_top_resource *top)
{
        while (edge && edge->to == top)
                edge = edge->next;
        return !edge;
}

bool pcm_can_merge_addresses(const struct pcm_top_resource *top)
{
        const struct pcm_top_resource *clone = top->stops_after_demotion;
        bool follows = false;

        if (!clone)
                return false;
        for (const struct pcm_member *m = top->member; m; m = m->next)
                if (!element_is_address(m->element))
                        return false;
        for (const struct pcm_colocation *c = top->primaries; c; c = c->next_primary)
                follows |= c->primary == clone && c->with_promoted && c->score == INFINITY;
        for (const struct pcm_constraint_edge *edge = top->successors; edge; edge = edge->next)
                if (edge->to == clone || !top->prerequisites)
                        return false;
        return follows && leads_only_to(top->with, clone) && leads_only_to(top->prerequisites, clone) &&
               !top->everywhere && !top->promotable && !top->disk && !clone->disk &&
               top->node_count >= clone->node_count && top->unmanaged == clone->unmanaged &&
               (!top->stopped || clone->stopped);
}

void pcm_convert_constraints(struct pcm_importer *p)
{
        for_each_constraint(p, convert_order_constraint, convert_colocation);
        for_each_constraint(p, nullptr, convert_colocated_stop);
}
