/* Verifies that the groups of the generated haven.conf enforce each Pacemaker constraint, and reports the
 * constraints that they do not. See audit.h. */
#include "tools/import/pacemaker/audit.h"

#include "base/text.h"

#include <math.h>
#include <string.h>

/* maximum number of resources in a constraint that is verified; limited because every pair of them is
 * examined */
#define CONSTRAINT_MEMBERS_MAX 256

/* A resource that a constraint names. */
struct constraint_member {
        /* `qualifier` is the resource's action in an order constraint, or its role in a colocation */
        const char *id, *qualifier;
        /* the resource_set element that lists the resource; NULL if the constraint has no sets */
        const struct directive *set;
        int set_number;
        const struct audit_position *position;
};

/* How serious it is that the generated haven.conf does not enforce a Pacemaker constraint, in increasing
 * order. */
enum constraint_loss { CONSTRAINT_KEPT, CONSTRAINT_LOST_HARMLESS, CONSTRAINT_LOST_UNSAFE };

static const struct item_value *get_setting_values(const struct audit_group *g, const char *word)
{
        const struct import_item *i = import_find_item(g->item, word);

        return i ? i->value : NULL;
}

static bool runs_everywhere(const struct audit_group *g)
{
        return import_has_value(g->item, "everywhere", "yes");
}

static struct audit_group *find_colocation_root(struct audit_group *g)
{
        struct audit_group *root = g;

        while (root->union_parent)
                root = root->union_parent;
        if (g != root)
                g->union_parent = root;
        return root;
}

/* Joins the sets that a group's `with` settings force onto the same node. Afterwards, find_colocation_root()
 * returns the same root for all groups of a set. `with` is symmetric and transitive, except when it names a
 * group that runs on every node. */
static void merge_colocated_groups(void *value, void *user)
{
        struct audit_context *a = user;
        struct audit_group *g = value;

        for (const struct item_value *v = get_setting_values(g, "with"); v; v = v->next) {
                struct audit_group *other = arena_map_get(&a->groups, v->text);
                if (other && !runs_everywhere(other) &&
                    find_colocation_root(other) != find_colocation_root(g))
                        find_colocation_root(g)->union_parent = find_colocation_root(other);
        }
}

static bool is_ordered_after(struct audit_context *a, struct audit_group *g, const struct audit_group *first,
                             int depth)
{
        static const char *const words[] = {"after", "restart-with"};

        if (!g || g->visit_id == a->visit_id || depth > GROUPS_MAX)
                return false;
        g->visit_id = a->visit_id;
        if (import_has_value(g->item, words[0], first->item->title) ||
            import_has_value(g->item, words[1], first->item->title))
                return true;
        for (size_t i = 0; i < ARRAY_SIZE(words); i++)
                for (const struct item_value *v = get_setting_values(g, words[i]); v; v = v->next)
                        if (is_ordered_after(a, arena_map_get(&a->groups, v->text), first, depth + 1))
                                return true;
        return false;
}

static bool starts_before(struct audit_context *a, const struct audit_position *first,
                          const struct audit_position *then)
{
        if (first->group == then->group)
                return first->first <= then->last;
        a->visit_id++;
        return is_ordered_after(a, then->group, first->group, 0);
}

/* Counts the nodes in the `nodes` list of group `g`. If `shared` is true, counts only those that group
 * `other` lists too; otherwise, only those that it does not list. */
static int count_shared_or_unshared_nodes(const struct audit_group *g, const struct audit_group *other,
                                          bool shared)
{
        int count = 0;

        for (const struct item_value *v = get_setting_values(g, "nodes"); v; v = v->next)
                count += import_has_value(other->item, "nodes", v->text) == shared;
        return count;
}

static bool is_only_addresses(const struct audit_position *place)
{
        int position = 0;

        for (const struct import_item *i = place->group->item->first; i; i = i->next, position++)
                if (position >= place->first && position <= place->last && i->is_section &&
                    strcmp(i->keyword, "address") != 0)
                        return false;
        return true;
}

static bool is_order_enforced(struct audit_context *a, const struct constraint_member *first,
                              const struct constraint_member *then)
{
        bool stops = pcm_is_stop_action(first->qualifier);

        /* A group with a promotable resource removes its addresses last. */
        if (stops && pcm_is_stop_action(then->qualifier) && first->position->promotable &&
            first->position->group == then->position->group && is_only_addresses(then->position))
                return true;
        return stops == pcm_is_stop_action(then->qualifier) &&
               starts_before(a, (stops ? then : first)->position, (stops ? first : then)->position);
}

/* Returns true if the constraint member `t` names a promotable resource without restricting it to the
 * promoted role. Pacemaker then applies the constraint to the unpromoted instances (replicas) too. haven
 * cannot express that, because its constraints refer only to the node of the promoted instance. */
static bool includes_unpromoted_role(const struct constraint_member *t)
{
        return t->position->promotable && !pcm_role_is_promoted(t->qualifier);
}

static bool is_colocation_enforced(const struct constraint_member *rsc, const struct constraint_member *with)
{
        struct audit_group *g = rsc->position->group, *other = with->position->group;

        if (pcm_role_is_unpromoted(rsc->qualifier) || pcm_role_is_unpromoted(with->qualifier))
                return false;
        if (includes_unpromoted_role(rsc) && g != other && !includes_unpromoted_role(with) &&
            !runs_everywhere(other))
                return false;
        if (g == other)
                return true;
        if (!runs_everywhere(g))
                return runs_everywhere(other) ? import_has_value(g->item, "with", other->item->title)
                                              : find_colocation_root(g) == find_colocation_root(other);
        return runs_everywhere(other) && count_shared_or_unshared_nodes(g, other, false) == 0 &&
               import_has_value(g->item, "with", other->item->title);
}

static bool is_anti_colocation_enforced(const struct directive *e, const struct constraint_member *rsc,
                                        const struct constraint_member *with)
{
        struct audit_group *g = rsc->position->group, *other = with->position->group;

        if (*element_attribute(e, "node-attribute"))
                return false;
        if (count_shared_or_unshared_nodes(g, other, true) == 0)
                return true;
        if (with->position->promotable && pcm_role_is_unpromoted(with->qualifier) &&
            !includes_unpromoted_role(rsc) && find_colocation_root(g) == find_colocation_root(other))
                /* The resource runs with the promoted instance, so it never shares a node with an unpromoted
                 * one. */
                return true;
        return !includes_unpromoted_role(rsc) && !includes_unpromoted_role(with) &&
               (import_has_value(g->item, "apart", other->item->title) ||
                import_has_value(other->item, "apart", g->item->title));
}

/* Collects the constraint's resources in `term`. Returns their number, or more than CONSTRAINT_MEMBERS_MAX if
 * there are too many. */
static size_t collect_constraint_members(struct audit_context *a, const struct directive *e,
                                         struct constraint_member term[static CONSTRAINT_MEMBERS_MAX])
{
        bool order = element_has_name(e, "rsc_order");
        size_t count = 0;
        int number = 0;

        if (*element_attribute(e, order ? "first" : "rsc")) {
                term[0] = (struct constraint_member){
                        .id = element_attribute(e, order ? "first" : "rsc"),
                        .qualifier = element_attribute(e, order ? "first-action" : "rsc-role")};
                term[1] = (struct constraint_member){
                        .id = element_attribute(e, order ? "then" : "with-rsc"),
                        .qualifier = element_attribute(e, order ? "then-action" : "with-rsc-role"),
                        .set_number = 1};
                if (order && !*term[1].qualifier)
                        term[1].qualifier = term[0].qualifier;
                count = 2;
        }
        for (const struct directive *set = count ? NULL : e->first; set; set = set->next, number++)
                for (const struct directive *ref = set->first; ref; ref = ref->next) {
                        if (count == CONSTRAINT_MEMBERS_MAX)
                                return count + 1;
                        term[count++] = (struct constraint_member){
                                element_attribute(ref, "id"),
                                element_attribute(set, order ? "action" : "role"), set, number, NULL};
                }
        for (size_t i = 0; i < count; i++)
                term[i].position = audit_locate_resource(a, term[i].id);
        return count;
}

static double get_constraint_score(const struct directive *e)
{
        const char *kind = element_attribute(e, "kind"), *score = element_attribute(e, "score");

        if (*kind)
                return strcasecmp(kind, "Mandatory") == 0 ? INFINITY : 0;
        if (element_has_name(e, "rsc_order") && pcm_parse_score(score) > 0)
                return INFINITY;
        return *score ? pcm_parse_score(score) : INFINITY;
}

/* Tests whether the generated haven.conf enforces the Pacemaker constraint `e` between two resources, where
 * `x` precedes `y` in the constraint. Returns CONSTRAINT_KEPT if so. Otherwise returns the severity, and sets
 * `*ret_why` to the reason. */
static enum constraint_loss audit_constraint_for_pair(struct audit_context *a, const struct directive *e,
                                                      const struct constraint_member *x,
                                                      const struct constraint_member *y, const char **ret_why)
{
        bool order = element_has_name(e, "rsc_order"), same_set = x->set_number == y->set_number;
        double score =
                get_constraint_score(same_set && !order && *element_attribute(x->set, "score") ? x->set : e);
        bool backward = same_set && strcmp(element_attribute(x->set, "ordering"), "listed") != 0;
        enum constraint_loss loss = isinf(score) ? CONSTRAINT_LOST_UNSAFE : CONSTRAINT_LOST_HARMLESS;

        if (same_set ? pcm_is_false(element_attribute(x->set, "sequential"))
                     : !order && y->set_number > x->set_number + 1)
                return CONSTRAINT_KEPT;
        if (!order && same_set && score > 0 && y != x + 1)
                return CONSTRAINT_KEPT;
        if (x->position->missing || y->position->missing) {
                *ret_why = arena_format(&a->im->arena, "resource %.200s is not in the new configuration",
                                        (x->position->missing ? x : y)->id);
                return loss;
        }
        if (!x->position->group || !y->position->group) {
                *ret_why = arena_format(
                        &a->im->arena,
                        "%.200s became a fence device or a check of the nodes; haven does not assign those to a "
                        "node, so constraints cannot refer to them",
                        (x->position->group ? y : x)->id);
                return CONSTRAINT_LOST_HARMLESS;
        }
        if (order       ? is_order_enforced(a, x, y)
            : score < 0 ? is_anti_colocation_enforced(e, x, y)
                        : is_colocation_enforced(backward ? y : x, backward ? x : y))
                return CONSTRAINT_KEPT;
        *ret_why = arena_format(
                &a->im->arena, "the new configuration does not enforce this constraint for %.200s and %.200s",
                x->id, y->id);
        return loss;
}

static void audit_order_or_colocation(struct audit_context *a, const struct directive *e)
{
        struct constraint_member term[CONSTRAINT_MEMBERS_MAX];
        size_t count = collect_constraint_members(a, e, term);
        bool readable = count > 0 && count <= CONSTRAINT_MEMBERS_MAX;
        enum constraint_loss worst = readable ? CONSTRAINT_KEPT : CONSTRAINT_LOST_UNSAFE;
        const char *why = "the importer cannot verify this constraint, because it names no resources or "
                          "too many; compare it with the new configuration by hand";

        for (size_t i = 0; readable && i < count; i++)
                for (size_t k = i + 1; k < count && worst != CONSTRAINT_LOST_UNSAFE; k++) {
                        const char *pair_why = NULL;
                        enum constraint_loss loss =
                                audit_constraint_for_pair(a, e, &term[i], &term[k], &pair_why);
                        why = loss > worst ? pair_why : why;
                        worst = loss > worst ? loss : worst;
                }
        if (readable && count == 1 &&
            /* A single unknown name is probably a tag or a template that stands for several resources. */
            term[0].position->missing) {
                why = "the constraint names a tag, a template or an unknown resource";
                worst = isinf(get_constraint_score(e)) ? CONSTRAINT_LOST_UNSAFE : CONSTRAINT_LOST_HARMLESS;
        }
        if (worst != CONSTRAINT_KEPT)
                audit_report_omission(a, worst == CONSTRAINT_LOST_UNSAFE,
                                      element_has_name(e, "rsc_order") ? "order" : "colocation", e, why);
}

/* Tests whether the generated haven.conf honors one score of a Pacemaker location constraint. Returns
 * CONSTRAINT_KEPT if so, and otherwise the severity. `scored` is the constraint itself, or one of its rules.
 * A ban (score -INFINITY) counts as enforced if the banned node is not in the group's `nodes` list. */
static enum constraint_loss audit_location_score(const struct audit_context *a, const struct directive *e,
                                                 const struct directive *scored,
                                                 const struct audit_position *place)
{
        double score = pcm_parse_score(element_attribute(scored, "score"));
        enum constraint_loss loss = score == -INFINITY && strncmp(element_attribute(e, "id"), "cli-", 4) != 0
                                            ? CONSTRAINT_LOST_UNSAFE
                                            : CONSTRAINT_LOST_HARMLESS;

        if (place->missing)
                return loss;
        if (!place->group)
                return CONSTRAINT_LOST_HARMLESS;
        if (!place->promotable &&
            pcm_role_is_promoted(element_attribute(*element_attribute(scored, "role") ? scored : e, "role")))
                return CONSTRAINT_KEPT;
        for (int n = 0; n < a->importer->node_count; n++) {
                int matches = scored == e
                                      ? strcasecmp(element_attribute(e, "node"), a->importer->uname[n]) == 0
                                      : pcm_rule_matches(a->importer, scored, n, &score);
                if (matches < 0 || (matches && score == -INFINITY &&
                                    import_has_value(place->group->item, "nodes", a->importer->node[n])))
                        return loss;
        }
        return CONSTRAINT_KEPT;
}

static void audit_location(struct audit_context *a, const struct directive *e)
{
        const struct audit_position *place = audit_locate_resource(a, element_attribute(e, "rsc"));
        bool has_node = *element_attribute(e, "node");
        enum constraint_loss worst = has_node   ? audit_location_score(a, e, e, place)
                                     : e->first ? CONSTRAINT_KEPT
                                                : CONSTRAINT_LOST_HARMLESS;

        for (const struct directive *rule = has_node ? NULL : e->first; rule; rule = rule->next) {
                enum constraint_loss loss = audit_location_score(a, e, rule, place);
                worst = loss > worst ? loss : worst;
        }
        if (worst != CONSTRAINT_KEPT || pcm_get_skip_reason(a->importer, e))
                audit_report_omission(
                        a, worst == CONSTRAINT_LOST_UNSAFE, "location", e,
                        place->missing
                                ? "the resource that the constraint names is not in the new configuration"
                        : place->group ? "the new configuration does not enforce this constraint"
                                       : "haven uses fence devices and node checks on every node, so their "
                                         "location cannot be restricted");
}

void audit_constraints(struct audit_context *a)
{
        arena_map_for_each(&a->groups, merge_colocated_groups, a);
        for (struct directive *e = a->importer->root; e; e = element_next(a->importer->root, e))
                if (element_has_name(e, "rsc_order") || element_has_name(e, "rsc_colocation"))
                        audit_order_or_colocation(a, e);
                else if (element_has_name(e, "rsc_location"))
                        audit_location(a, e);
                else if (element_has_name(e, "rsc_ticket"))
                        audit_report_omission(
                                a, true, "ticket constraint", e,
                                "haven does not support Pacemaker's multi-site tickets, so the resources of "
                                "this constraint can run at several sites at once");
}
