/* Converts Pacemaker's location constraints to scores, from which scheduler_simulation.c derives each group's
 * node list. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include <math.h>
#include <string.h>

static void add_score(struct pcm_unit *u, int node, double score)
{
        u->score[node] += score;
        if (isnan(u->score[node]))
                u->score[node] = -INFINITY; /* -INFINITY wins over INFINITY. */
}

/* Returns whether the score applies only to the promoted role. `scored` is the constraint or one of its
 * rules. Pacemaker ignores such a score for a resource that is not promotable. */
static bool is_for_promoted(const struct directive *e, const struct directive *scored)
{
        return pcm_role_is_promoted(element_get(*element_get(scored, "role") ? scored : e, "role"));
}

bool pcm_is_later_member(const struct pcm_unit *u, const char *id)
{
        for (const struct pcm_member *m = u->member ? u->member->next : NULL; m; m = m->next)
                if (strcmp(element_get(m->e, "id"), id) == 0)
                        return true;
        return false;
}

static void apply(struct pcm *p, const struct directive *e, struct pcm_unit *u, int node, double score,
                  bool promoted)
{
        if (promoted && score < 0 && u->score[node] != -INFINITY)
                remark(p->im, REMARK_OTHER, e->at, NULL,
                       "location %.100s bans only the promoted role, but haven runs no instance "
                       "of %s on the banned nodes, not even an unpromoted one",
                       element_get(e, "id"), u->id);
        if (score < 0 && pcm_is_later_member(u, element_get(e, "rsc")))
                remark(p->im, REMARK_OTHER, e->at, NULL,
                       "location %.100s bans only member %.100s, so Pacemaker can still run the earlier members of "
                       "the resource group on a banned node; haven keeps all of %.100s away from that node",
                       element_get(e, "id"), element_get(e, "rsc"), u->id);
        add_score(u, node, score);
        u->placed[node] |= !promoted;
}

static void take_rule(struct pcm *p, const struct directive *e, struct pcm_unit *u, struct directive *rule)
{
        double score = pcm_score(element_get(rule, "score"));
        bool ban = score == -INFINITY;
        const char *text = ban || score > 0 ? pcm_rule_condition(p, rule, ban) : NULL;
        struct pcm_condition *c = arena_new(&p->im->arena, sizeof(*c));

        *c = (struct pcm_condition){text, ban, 0, u->condition};
        u->condition = text ? c : u->condition;
        for (int n = 0; n < p->node_count; n++) {
                int matches = pcm_rule_matches(p, rule, n, &score);
                if (matches < 0)
                        pcm_explain(
                                p, e,
                                "its rule depends on the date, or on a node attribute that the configuration does not set, so "
                                "haven ignores the rule; restrict the group with 'nodes' or 'require', or add a check to the "
                                "node sections");
                if (matches > 0)
                        apply(p, e, u, n, score, is_for_promoted(e, rule));
                u->barred |= matches > 0 && score < 0 && !text ? 1U << n : 0;
                c->met |= (matches > 0) != ban ? 1U << n : 0;
        }
        if (pcm_rule_tests_sensor(p, rule))
                remark(p->im, REMARK_OTHER, e->at, NULL,
                       "the rule of location %.100s is replaced by the 'check' sections of the nodes; if a check fails "
                       "on every node, haven keeps the groups running, whereas a ban in Pacemaker stops them",
                       element_get(e, "id"));
}

static void take_location(struct pcm *p, const struct directive *e)
{
        struct pcm_unit *u = names_find(&p->units, element_get(e, "rsc"));
        const char *node = element_get(e, "node");
        int n = pcm_find_node(p, node);

        if (!u) {
                pcm_explain(
                        p, e,
                        "the constraint names a tag, a template, an unsupported pattern or an unknown resource; to "
                        "keep the restriction, edit the 'nodes' setting of the affected groups by hand");
                return;
        }
        u->located = true;
        if (strncmp(element_get(e, "id"), "cli-", 4) == 0)
                remark(p->im, REMARK_OTHER, e->at, NULL,
                       "the constraint %.100s was left behind by a manual move or ban in Pacemaker, and is now part of the group's "
                       "'nodes' setting; if it was meant to be temporary, correct that setting",
                       element_get(e, "id"));
        for (struct directive *rule = *node ? NULL : e->first; rule; rule = rule->next)
                if (u->promoted || !is_for_promoted(e, rule))
                        take_rule(p, e, u, rule);
        if (*node && n < 0) {
                pcm_explain(p, e, "%.100s is not a node of the cluster", node);
        } else if (*node && (u->promoted || !is_for_promoted(e, e))) {
                apply(p, e, u, n, pcm_score(element_get(e, "score")), is_for_promoted(e, e));
                u->barred |= pcm_score(element_get(e, "score")) < 0 ? 1U << n : 0;
        }
}

/* Bans the unit from the nodes where a unit that it is colocated with cannot run. Returns whether a ban was
 * added. */
static bool inherit_bans(const struct pcm *p, struct pcm_unit *u)
{
        bool added = false;

        for (const struct pcm_link *l = u->with; l; l = l->next)
                for (int n = 0; n < p->node_count; n++)
                        if (l->to->score[n] == -INFINITY) {
                                added |= u->score[n] != -INFINITY;
                                u->score[n] = -INFINITY;
                                u->barred |= 1U << n;
                        }
        return added;
}

/* Applies the rules of an opt-in cluster (symmetric-cluster = false), where a resource may run only on nodes
 * that a location constraint names. Bans the unit from all other nodes. A unit without any location
 * constraint runs nowhere, even if it is colocated with another, so it is marked as stopped. */
static void opt_in(struct pcm *p, struct pcm_unit *u)
{
        if (!u->located && pcm_is_group(u)) {
                u->stopped = true;
                return;
        }
        for (int n = 0; n < p->node_count; n++)
                if (!u->placed[n]) {
                        u->score[n] = -INFINITY;
                        u->barred |= 1U << n;
                }
}

void pcm_locations(struct pcm *p)
{
        bool understood = true;

        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (element_is(e, "rsc_location")) {
                        take_location(p, e);
                        understood &= names_find(&p->units, element_get(e, "rsc")) != NULL;
                }
        for (struct pcm_unit *u = p->unit; u && p->opt_in; u = u->next) {
                u->located |= !understood;
                opt_in(p, u);
        }
        bool added = true;
        for (int depth = 0; added && depth < GROUPS_MAX; depth++) {
                added = false;
                for (struct pcm_unit *u = p->unit; u; u = u->next)
                        added |= inherit_bans(p, u);
        }
}

void pcm_draft_nodes(struct pcm *p, const struct pcm_unit *u)
{
        for (int i = 0; i < u->node_count; i++)
                item_add(p->im, u->item, "nodes", p->node[u->node[i]]);
        if (u->deviation)
                remark(p->im, REMARK_OTHER, u->e->at, u->item,
                       "placement of resource %.100s: %s. haven has no scores, and follows the 'nodes', 'with' and 'apart' settings of "
                       "group %s instead; check the result with 'haven prove'",
                       u->id, u->deviation, u->item->title);
}

void pcm_report_ties(struct pcm *p)
{
        struct growing names = {.arena = &p->im->arena};

        for (const struct pcm_unit *u = p->unit; u; u = u->next)
                if (u->tied && u->item)
                        grow_text(&names, "%s%.100s", names.text ? ", " : "", u->id);
        if (names.text)
                remark(p->im, REMARK_OTHER, p->at, NULL,
                       "several nodes have equal scores for %s: Pacemaker chooses among such nodes by their current "
                       "load, but haven follows the fixed order of the group's 'nodes' setting; list the preferred "
                       "node first in that setting",
                       names.text);
}

/* Returns whether 'prefer' would leave the order of the node list unchanged. */
static bool is_sorted_by(const struct pcm_unit *u, const struct pcm_condition *c)
{
        for (int i = 1; i < u->node_count; i++)
                if (c->met & 1U << u->node[i] && !(c->met & 1U << u->node[i - 1]))
                        return false;
        return true;
}

/* Adds the group's `require` and `prefer` conditions. The `nodes` list already reflects Pacemaker's rules for
 * the current node attributes, but the conditions keep the placement correct when an attribute changes. For
 * that to work, a node that was excluded only by such a rule is put back into `nodes`, where `require` now
 * excludes it. */
void pcm_draft_conditions(struct pcm *p, const struct pcm_unit *u)
{
        for (const struct pcm_condition *c = u->condition; c; c = c->next) {
                if (c->required || (is_sorted_by(u, c) && !u->everywhere && !item_find(u->item, "prefer")))
                        pcm_draft_condition(p, u->item, c->required ? "require" : "prefer", c->text);
                for (int n = 0; n < p->node_count && c->required; n++)
                        if (!((c->met | u->barred) & 1U << n) && !item_has(u->item, "nodes", p->node[n]))
                                item_add(p->im, u->item, "nodes", p->node[n]);
        }
}
