/* Converts Pacemaker's location constraints to scores, from which scheduler_simulation.c derives each group's
 * node list. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/parse.h"

#include <math.h>

static void add_score(struct pcm_top_resource *top, int node, double score)
{
        top->score[node] += score;
        if (isnan(top->score[node]))
                /* INFINITY plus -INFINITY gives NaN in C, but -INFINITY in Pacemaker. */
                top->score[node] = -INFINITY;
}

/* Returns whether the score applies only to the promoted role. `scored` is the constraint or one of its
 * rules. Pacemaker ignores such a score for a resource that is not promotable. */
static bool is_for_promoted_role(const struct directive *e, const struct directive *scored)
{
        return pcm_role_is_promoted(
                element_attribute(*element_attribute(scored, "role") ? scored : e, "role"));
}

bool pcm_is_non_first_member(const struct pcm_top_resource *top, const char *id)
{
        for (const struct pcm_member *m = top->member ? top->member->next : nullptr; m; m = m->next)
                if (element_has_value(m->element, "id", id))
                        return true;
        return false;
}

static void apply_location_score(struct pcm_importer *p, const struct directive *e,
                                 struct pcm_top_resource *top, int node, double score, bool promoted)
{
        if (promoted && score < 0 && top->score[node] != -INFINITY)
                import_add_remark(p->im, REMARK_CHANGED, e->location, nullptr,
                                  "location %.100s bans only the promoted role, but haven runs no instance "
                                  "of %s on the banned nodes, not even an unpromoted one",
                                  element_attribute(e, "id"), top->id);
        if (score < 0 && pcm_is_non_first_member(top, element_attribute(e, "rsc")))
                import_add_remark(
                        p->im, REMARK_CHANGED, e->location, nullptr,
                        "location %.100s bans only member %.100s, so Pacemaker can still run the earlier members of "
                        "the resource group on a banned node; haven keeps all of %.100s away from that node",
                        element_attribute(e, "id"), element_attribute(e, "rsc"), top->id);
        add_score(top, node, score);
        top->named_in_location[node] |= !promoted;
}

static void apply_location_rule(struct pcm_importer *p, const struct directive *e,
                                struct pcm_top_resource *top, struct directive *rule)
{
        double score = pcm_parse_score(element_attribute(rule, "score"));
        bool ban = score == -INFINITY;
        const char *text = ban || score > 0 ? pcm_rule_to_condition(p, rule, ban) : nullptr;
        struct pcm_condition *c = arena_alloc(&p->im->arena, sizeof(*c));

        *c = (struct pcm_condition){text, ban, 0, top->condition};
        top->condition = text ? c : top->condition;
        for (int n = 0; n < p->node_count; n++) {
                int matches = pcm_rule_matches(p, rule, n, &score);
                if (matches < 0)
                        pcm_set_skip_reason(
                                p, e,
                                "its rule depends on the date, or on a node attribute that the configuration does not set, so "
                                "haven ignores the rule; restrict the group with 'nodes' or 'require', or add a check to the "
                                "node sections");
                if (matches > 0)
                        apply_location_score(p, e, top, n, score, is_for_promoted_role(e, rule));
                top->banned_nodes |= matches > 0 && score < 0 && !text ? 1U << n : 0;
                c->matching_nodes |= (matches > 0) != ban ? 1U << n : 0;
        }
        if (pcm_rule_tests_sensor(p, rule))
                import_add_remark(
                        p->im, REMARK_CHANGED, e->location, nullptr,
                        "the rule of location %.100s is replaced by the 'check' sections of the nodes; if a check fails "
                        "on every node, haven keeps the groups running, whereas a ban in Pacemaker stops them",
                        element_attribute(e, "id"));
}

static void apply_location_constraint(struct pcm_importer *p, const struct directive *e)
{
        struct pcm_top_resource *top = arena_map_get(&p->top_resource_by_id, element_attribute(e, "rsc"));
        const char *node = element_attribute(e, "node");
        int n = pcm_find_node(p, node);

        if (!top) {
                pcm_set_skip_reason(
                        p, e,
                        "the constraint names a tag, a template, an unsupported pattern or an unknown resource; to "
                        "keep the restriction, edit the 'nodes' setting of the affected groups by hand");
                return;
        }
        top->has_location = true;
        if (text_starts_with(element_attribute(e, "id"), "cli-"))
                import_add_remark(
                        p->im, REMARK_CHANGED, e->location, nullptr,
                        "the constraint %.100s was left behind by a manual move or ban in Pacemaker, and is now part of the group's "
                        "'nodes' setting; if it was meant to be temporary, correct that setting",
                        element_attribute(e, "id"));
        for (struct directive *rule = *node ? nullptr : e->first; rule; rule = rule->next)
                if (top->promotable || !is_for_promoted_role(e, rule))
                        apply_location_rule(p, e, top, rule);
        if (*node && n < 0) {
                pcm_set_skip_reason(p, e, "%.100s is not a node of the cluster", node);
        } else if (*node && (top->promotable || !is_for_promoted_role(e, e))) {
                apply_location_score(p, e, top, n, pcm_parse_score(element_attribute(e, "score")),
                                     is_for_promoted_role(e, e));
                top->banned_nodes |= pcm_parse_score(element_attribute(e, "score")) < 0 ? 1U << n : 0;
        }
}

/* If resource `top` must be colocated with another resource, bans `top` from the nodes from which that resource
 * is banned. Returns true if a ban was added. */
static bool inherit_bans_from_colocations(const struct pcm_importer *p, struct pcm_top_resource *top)
{
        bool added = false;

        for (const struct pcm_constraint_edge *edge = top->with; edge; edge = edge->next)
                for (int n = 0; n < p->node_count; n++)
                        if (edge->to->score[n] == -INFINITY) {
                                added |= top->score[n] != -INFINITY;
                                top->score[n] = -INFINITY;
                                top->banned_nodes |= 1U << n;
                        }
        return added;
}

/* Applies the rules of an opt-in cluster (symmetric-cluster = false), where a resource may run only on nodes
 * that a location constraint names. Bans `top` from all other nodes. A resource without any location constraint
 * runs nowhere, even if it is colocated with another, so it is marked as stopped. */
static void apply_opt_in_policy(struct pcm_importer *p, struct pcm_top_resource *top)
{
        if (!top->has_location && pcm_needs_haven_group(top)) {
                top->stopped = true;
                return;
        }
        for (int n = 0; n < p->node_count; n++)
                if (!top->named_in_location[n]) {
                        top->score[n] = -INFINITY;
                        top->banned_nodes |= 1U << n;
                }
}

void pcm_compute_location_scores(struct pcm_importer *p)
{
        bool understood = true;

        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (element_has_name(e, "rsc_location")) {
                        apply_location_constraint(p, e);
                        understood &=
                                arena_map_get(&p->top_resource_by_id, element_attribute(e, "rsc")) != nullptr;
                }
        for (struct pcm_top_resource *top = p->unit; top && p->opt_in; top = top->next) {
                top->has_location |= !understood;
                apply_opt_in_policy(p, top);
        }
        bool added = true;
        for (int depth = 0; added && depth < GROUPS_MAX; depth++) {
                added = false;
                for (struct pcm_top_resource *top = p->unit; top; top = top->next)
                        added |= inherit_bans_from_colocations(p, top);
        }
}

void pcm_add_group_nodes(struct pcm_importer *p, const struct pcm_top_resource *top)
{
        for (int i = 0; i < top->node_count; i++)
                import_append_value(p->im, top->item, "nodes", p->node[top->node[i]]);
        if (top->placement_warning)
                import_add_remark(
                        p->im, REMARK_CHANGED, top->element->location, top->item,
                        "placement of resource %.100s: %s. haven has no scores, and follows the 'nodes', 'with' and 'apart' settings of "
                        "group %s instead; check the result with 'haven prove'",
                        top->id, top->placement_warning, top->item->title);
}

void pcm_report_score_ties(struct pcm_importer *p)
{
        struct arena_string names = {.arena = &p->im->arena};

        for (const struct pcm_top_resource *top = p->unit; top; top = top->next)
                if (top->has_score_tie && top->item)
                        arena_string_append(&names, "%s%.100s", names.text ? ", " : "", top->id);
        if (names.text)
                import_add_remark(
                        p->im, REMARK_CHANGED, p->location, nullptr,
                        "several nodes have equal scores for %s: Pacemaker chooses among such nodes by their current "
                        "load, but haven follows the fixed order of the group's 'nodes' setting; list the preferred "
                        "node first in that setting",
                        names.text);
}

/* Returns true if all nodes that meet the attribute condition `c` already come first in the node list of `top`.
 * Adding `c` as a 'prefer' setting then does not change the current placement. */
static bool matching_nodes_come_first(const struct pcm_top_resource *top, const struct pcm_condition *c)
{
        for (int i = 1; i < top->node_count; i++)
                if (c->matching_nodes & 1U << top->node[i] && !(c->matching_nodes & 1U << top->node[i - 1]))
                        return false;
        return true;
}

/* Converts location rules on node attributes to the group's `require` and `prefer` settings. The `nodes` list
 * already reflects Pacemaker's rules for the current node attributes, but the conditions keep the placement
 * correct when an attribute changes. For that to work, a node that was excluded only by such a rule is put
 * back into `nodes`, where `require` now excludes it. */
void pcm_add_require_and_prefer(struct pcm_importer *p, const struct pcm_top_resource *top)
{
        for (const struct pcm_condition *c = top->condition; c; c = c->next) {
                if (c->required || (matching_nodes_come_first(top, c) && !top->everywhere &&
                                    !import_find_item(top->item, "prefer")))
                        pcm_add_condition(p, top->item, c->required ? "require" : "prefer", c->text);
                for (int n = 0; n < p->node_count && c->required; n++)
                        if (!((c->matching_nodes | top->banned_nodes) & 1U << n) &&
                            !import_has_value(top->item, "nodes", p->node[n]))
                                import_append_value(p->im, top->item, "nodes", p->node[n]);
        }
}
