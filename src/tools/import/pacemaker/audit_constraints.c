/* Audits the constraints of a Pacemaker import: the groups of the draft must enforce each constraint, or else
 * it is reported. See audit.h. */
#include "tools/import/pacemaker/audit.h"

#include "base/text.h"

#include <math.h>
#include <string.h>

#define TERMS_MAX 256 /* maximum resources per constraint; every pair is examined */

/* A resource that a constraint names. */
struct term {
        const char *id, *qualifier;  /* `qualifier` is the action or role */
        const struct directive *set; /* NULL if the constraint has no sets */
        int set_number;
        const struct audit_place *place;
};

/* The severity of what is lost from a constraint, in increasing order. */
enum loss { LOSS_NONE, LOSS_HARMLESS, LOSS_UNSAFE };

static const struct item_value *values(const struct audit_group *g, const char *word)
{
        const struct item *i = item_find(g->item, word);

        return i ? i->value : NULL;
}

static bool is_everywhere(const struct audit_group *g)
{
        return item_has(g->item, "everywhere", "yes");
}

static struct audit_group *unit_of(struct audit_group *g)
{
        struct audit_group *root = g;

        while (root->unit)
                root = root->unit;
        if (g != root)
                g->unit = root;
        return root;
}

/* Joins the groups that `with` links into sets, so that unit_of() returns the same root for all groups that
 * run together. `with` is symmetric and transitive, except when it names a group that runs everywhere. */
static void join_units(struct audit *a)
{
        for (size_t i = 0; i < a->groups.size; i++) {
                struct audit_group *g = a->groups.slot[i].thing;
                for (const struct item_value *v = g ? values(g, "with") : NULL; v; v = v->next) {
                        struct audit_group *other = names_find(&a->groups, v->text);
                        if (other && !is_everywhere(other) && unit_of(other) != unit_of(g))
                                unit_of(g)->unit = unit_of(other);
                }
        }
}

static bool search_after(struct audit *a, struct audit_group *g, const struct audit_group *first, int depth)
{
        static const char *const words[] = {"after", "restart-with"};

        if (!g || g->visit == a->visit || depth > GROUPS_MAX)
                return false;
        g->visit = a->visit;
        if (item_has(g->item, words[0], first->item->title) ||
            item_has(g->item, words[1], first->item->title))
                return true;
        for (size_t i = 0; i < COUNT(words); i++)
                for (const struct item_value *v = values(g, words[i]); v; v = v->next)
                        if (search_after(a, names_find(&a->groups, v->text), first, depth + 1))
                                return true;
        return false;
}

static bool starts_before(struct audit *a, const struct audit_place *first, const struct audit_place *then)
{
        if (first->group == then->group)
                return first->first <= then->last;
        a->visit++;
        return search_after(a, then->group, first->group, 0);
}

/* Returns the number of nodes of `g` that `other` also has (if `shared` is set) or lacks (if not). */
static int count_nodes(const struct audit_group *g, const struct audit_group *other, bool shared)
{
        int count = 0;

        for (const struct item_value *v = values(g, "nodes"); v; v = v->next)
                count += item_has(other->item, "nodes", v->text) == shared;
        return count;
}

static bool order_holds(struct audit *a, const struct term *first, const struct term *then)
{
        bool stops = pcm_action_stops(first->qualifier);

        return stops == pcm_action_stops(then->qualifier) &&
               starts_before(a, (stops ? then : first)->place, (stops ? first : then)->place);
}

/* Returns true if the term names a promotable resource without restricting it to the promoted role. The term
 * then also covers the unpromoted instances (replicas). A haven constraint cannot express that, because a
 * haven group stands only for the promoted instance. */
static bool means_replicas(const struct term *t)
{
        return t->place->promotable && !pcm_role_is_promoted(t->qualifier);
}

static bool together_holds(const struct term *rsc, const struct term *with)
{
        struct audit_group *g = rsc->place->group, *other = with->place->group;

        if (pcm_role_is_unpromoted(rsc->qualifier) || pcm_role_is_unpromoted(with->qualifier))
                return false;
        if (means_replicas(rsc) && g != other && !means_replicas(with) && !is_everywhere(other))
                return false;
        if (g == other)
                return true;
        if (!is_everywhere(g))
                return is_everywhere(other) ? item_has(g->item, "with", other->item->title)
                                            : unit_of(g) == unit_of(other);
        return is_everywhere(other) && count_nodes(g, other, false) == 0 &&
               item_has(g->item, "with", other->item->title);
}

static bool apart_holds(const struct directive *e, const struct term *rsc, const struct term *with)
{
        struct audit_group *g = rsc->place->group, *other = with->place->group;

        if (*element_get(e, "node-attribute"))
                return false;
        if (count_nodes(g, other, true) == 0)
                return true;
        if (with->place->promotable && pcm_role_is_unpromoted(with->qualifier) && !means_replicas(rsc) &&
            unit_of(g) == unit_of(other))
                /* The resource runs with the promoted instance, so it never shares a node with an unpromoted
                 * one. */
                return true;
        return !means_replicas(rsc) && !means_replicas(with) &&
               (item_has(g->item, "apart", other->item->title) ||
                item_has(other->item, "apart", g->item->title));
}

/* Collects the constraint's resources in `term`. Returns their number, or more than TERMS_MAX if there are
 * too many. */
static size_t collect_terms(struct audit *a, const struct directive *e, struct term term[static TERMS_MAX])
{
        bool order = element_is(e, "rsc_order");
        size_t count = 0;
        int number = 0;

        if (*element_get(e, order ? "first" : "rsc")) {
                term[0] = (struct term){.id = element_get(e, order ? "first" : "rsc"),
                                        .qualifier = element_get(e, order ? "first-action" : "rsc-role")};
                term[1] = (struct term){.id = element_get(e, order ? "then" : "with-rsc"),
                                        .qualifier = element_get(e, order ? "then-action" : "with-rsc-role"),
                                        .set_number = 1};
                if (order && !*term[1].qualifier)
                        term[1].qualifier = term[0].qualifier;
                count = 2;
        }
        for (const struct directive *set = count ? NULL : e->first; set; set = set->next, number++)
                for (const struct directive *ref = set->first; ref; ref = ref->next) {
                        if (count == TERMS_MAX)
                                return count + 1;
                        term[count++] =
                                (struct term){element_get(ref, "id"),
                                              element_get(set, order ? "action" : "role"), set, number, NULL};
                }
        for (size_t i = 0; i < count; i++)
                term[i].place = audit_locate(a, term[i].id);
        return count;
}

static double score_of(const struct directive *e)
{
        const char *kind = element_get(e, "kind"), *score = element_get(e, "score");

        if (*kind)
                return strcasecmp(kind, "Mandatory") == 0 ? INFINITY : 0;
        if (element_is(e, "rsc_order") && pcm_score(score) > 0)
                return INFINITY;
        return *score ? pcm_score(score) : INFINITY;
}

/* Returns how much of the constraint `e` the draft loses for one pair of resources, where `x` precedes `y` in
 * the constraint. If anything is lost, sets `*ret_why` to the reason. */
static enum loss audit_pair(struct audit *a, const struct directive *e, const struct term *x,
                            const struct term *y, const char **ret_why)
{
        bool order = element_is(e, "rsc_order"), same_set = x->set_number == y->set_number;
        double score = score_of(same_set && !order && *element_get(x->set, "score") ? x->set : e);
        bool backward = same_set && strcmp(element_get(x->set, "ordering"), "listed") != 0;
        enum loss loss = isinf(score) ? LOSS_UNSAFE : LOSS_HARMLESS;

        if (same_set ? pcm_is_false(element_get(x->set, "sequential"))
                     : !order && y->set_number > x->set_number + 1)
                return LOSS_NONE;
        if (!order && same_set && score > 0 && y != x + 1)
                return LOSS_NONE;
        if (x->place->missing || y->place->missing) {
                *ret_why = arena_format(&a->im->arena, "resource %.200s is not in the new configuration",
                                        (x->place->missing ? x : y)->id);
                return loss;
        }
        if (!x->place->group || !y->place->group) {
                *ret_why = arena_format(
                        &a->im->arena,
                        "%.200s became a fence device or a check of the nodes; haven does not assign those to a "
                        "node, so constraints cannot refer to them",
                        (x->place->group ? y : x)->id);
                return LOSS_HARMLESS;
        }
        if (order       ? order_holds(a, x, y)
            : score < 0 ? apart_holds(e, x, y)
                        : together_holds(backward ? y : x, backward ? x : y))
                return LOSS_NONE;
        *ret_why = arena_format(
                &a->im->arena, "the new configuration does not enforce this constraint for %.200s and %.200s",
                x->id, y->id);
        return loss;
}

static void audit_relation(struct audit *a, const struct directive *e)
{
        struct term term[TERMS_MAX];
        size_t count = collect_terms(a, e, term);
        bool readable = count > 0 && count <= TERMS_MAX;
        enum loss worst = readable ? LOSS_NONE : LOSS_UNSAFE;
        const char *why = "the importer cannot verify this constraint, because it names no resources or "
                          "too many; compare it with the new configuration by hand";

        for (size_t i = 0; readable && i < count; i++)
                for (size_t k = i + 1; k < count && worst != LOSS_UNSAFE; k++) {
                        const char *pair_why = NULL;
                        enum loss loss = audit_pair(a, e, &term[i], &term[k], &pair_why);
                        why = loss > worst ? pair_why : why;
                        worst = loss > worst ? loss : worst;
                }
        if (readable && count == 1 &&
            /* A single unknown name is probably a tag or a template that stands for several resources. */
            term[0].place->missing) {
                why = "the constraint names a tag, a template or an unknown resource";
                worst = isinf(score_of(e)) ? LOSS_UNSAFE : LOSS_HARMLESS;
        }
        if (worst != LOSS_NONE)
                audit_report(a, worst == LOSS_UNSAFE, element_is(e, "rsc_order") ? "order" : "colocation", e,
                             why);
}

/* Returns how much of a location constraint the draft loses for one score. `scored` is the constraint itself,
 * or one of its rules. A ban (score -INFINITY) counts as enforced if the banned node is not in the group's
 * `nodes` list. */
static enum loss audit_score(const struct audit *a, const struct directive *e, const struct directive *scored,
                             const struct audit_place *place)
{
        double score = pcm_score(element_get(scored, "score"));
        enum loss loss = score == -INFINITY && strncmp(element_get(e, "id"), "cli-", 4) != 0 ? LOSS_UNSAFE
                                                                                             : LOSS_HARMLESS;

        if (place->missing)
                return loss;
        if (!place->group)
                return LOSS_HARMLESS;
        if (!place->promotable &&
            pcm_role_is_promoted(element_get(*element_get(scored, "role") ? scored : e, "role")))
                return LOSS_NONE;
        for (int n = 0; n < a->p->node_count; n++) {
                int matches = scored == e ? strcasecmp(element_get(e, "node"), a->p->uname[n]) == 0
                                          : pcm_rule_matches(a->p, scored, n, &score);
                if (matches < 0 ||
                    (matches && score == -INFINITY && item_has(place->group->item, "nodes", a->p->node[n])))
                        return loss;
        }
        return LOSS_NONE;
}

static void audit_location(struct audit *a, const struct directive *e)
{
        const struct audit_place *place = audit_locate(a, element_get(e, "rsc"));
        bool has_node = *element_get(e, "node");
        enum loss worst = has_node ? audit_score(a, e, e, place) : e->first ? LOSS_NONE : LOSS_HARMLESS;

        for (const struct directive *rule = has_node ? NULL : e->first; rule; rule = rule->next) {
                enum loss loss = audit_score(a, e, rule, place);
                worst = loss > worst ? loss : worst;
        }
        if (worst != LOSS_NONE || pcm_explanation(a->p, e))
                audit_report(
                        a, worst == LOSS_UNSAFE, "location", e,
                        place->missing
                                ? "the resource that the constraint names is not in the new configuration"
                        : place->group ? "the new configuration does not enforce this constraint"
                                       : "haven uses fence devices and node checks on every node, so their "
                                         "location cannot be restricted");
}

void audit_constraints(struct audit *a)
{
        join_units(a);
        for (struct directive *e = a->p->root; e; e = element_next(a->p->root, e))
                if (element_is(e, "rsc_order") || element_is(e, "rsc_colocation"))
                        audit_relation(a, e);
                else if (element_is(e, "rsc_location"))
                        audit_location(a, e);
                else if (element_is(e, "rsc_ticket"))
                        audit_report(
                                a, true, "ticket constraint", e,
                                "haven does not support Pacemaker's multi-site tickets, so the resources of "
                                "this constraint can run at several sites at once");
}
