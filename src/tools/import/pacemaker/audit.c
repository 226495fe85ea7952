/* The audit, a final check of a Pacemaker import that compares the draft (the generated haven.conf) with the
 * input.
 *
 * The audit reads only the elements of the input and the sections of the draft. It does not trust the
 * translation's own bookkeeping: it ignores the `used` marks and the scores and dependencies in struct
 * pcm_top_resource, and uses the texts from pcm_set_skip_reason() only in its report. Anything that it cannot
 * find in the draft is reported, as REMARK_UNSAFE if the loss makes the cluster less safe. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/parse.h"
#include "base/text.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

/* A `group` section of the generated haven.conf, as seen by the final comparison with the Pacemaker input. */
struct audit_group {
        const struct import_item *item;
        /* Union-find parent; NULL for the root. Groups are in the same set if `with` settings force them onto
         * the same node. */
        struct audit_group *union_parent;
        unsigned visit_id;
};

/* Where a Pacemaker resource has ended up in the generated haven.conf. For a group or clone, this covers all
 * of its members. */
struct audit_position {
        /* the haven.conf section that was generated from a Pacemaker primitive */
        const struct import_item *section;
        struct audit_group *group; /* NULL if the resource is in no group */
        /* positions of the resource's first and last member in the haven group's start order */
        int first, last;
        bool missing; /* the resource or one of its members is not in the generated haven.conf */
        bool promotable;
};

struct audit_context {
        const struct pcm_importer *importer;
        struct import *im;
        struct arena_map groups; /* maps the names of the generated groups to struct audit_group */
        /* maps a Pacemaker primitive to its struct audit_position; the key is the pointer to the parsed
         * element, printed as text */
        struct arena_map origins;
        struct arena_map positions; /* maps resource IDs to struct audit_position */
        unsigned visit_id;
};

#define NESTING_MAX 8

static const char *format_pointer_as_key(const struct audit_context *a, const void *element)
{
        return arena_format(&a->im->arena, "%p", element);
}

/* Returns the group and position that a Pacemaker primitive has in the generated haven.conf, or NULL if it
 * was not imported. */
static const struct audit_position *audit_find_primitive(const struct audit_context *a,
                                                         const struct directive *primitive)
{
        return arena_map_get(&a->origins, format_pointer_as_key(a, primitive));
}

/* Reports that the Pacemaker element `e` was not imported. The message gives the reason recorded by
 * pcm_set_skip_reason(), or `why` if there is none. */
static void audit_report_omission(const struct audit_context *a, bool unsafe, const char *noun,
                                  const struct directive *e, const char *why)
{
        const char *explanation = pcm_get_skip_reason(a->importer, e);

        import_add_remark(a->im, unsafe ? REMARK_UNSAFE : REMARK_NOT_IMPORTED, e->location, nullptr,
                          "%s %.200s%s: %s", noun, element_attribute(e, "id"),
                          unsafe ? " is not imported" : "", explanation ? explanation : why);
}

static void record_section_position(struct audit_context *a, const struct import_item *section,
                                    struct audit_group *group, int position)
{
        if (!section->origin)
                return;
        struct audit_position *place = arena_alloc(&a->im->arena, sizeof(*place));
        *place = (struct audit_position){.section = section,
                                         .group = group,
                                         .first = position,
                                         .last = position,
                                         .promotable = strcmp(section->keyword, "drbd") == 0 ||
                                                       import_has_value(section, "promotable", "yes")};
        arena_map_put(&a->origins, format_pointer_as_key(a, section->origin), place);
}

static void index_output_sections(struct audit_context *a)
{
        for (const struct import_item *top = a->im->root.first; top; top = top->next) {
                struct audit_group *group = nullptr;
                int position = 0;
                if (strcmp(top->keyword, "group") == 0) {
                        group = arena_alloc(&a->im->arena, sizeof(*group));
                        group->item = top;
                        arena_map_put(&a->groups, top->title, group);
                }
                record_section_position(a, top, nullptr, 0);
                for (const struct import_item *i = top->first; i; i = i->next)
                        record_section_position(a, i, group, position++);
        }
}

static const struct audit_position *locate_resource(struct audit_context *a, const char *id, int depth)
{
        struct audit_position *place = arena_map_get(&a->positions, id);
        const struct directive *e = arena_map_get(&a->importer->resources, id);

        if (place)
                return place;
        place = arena_alloc(&a->im->arena, sizeof(*place));
        arena_map_put(&a->positions, id, place);
        place->missing = !e || depth > NESTING_MAX || element_has_name(e, "bundle");
        if (place->missing)
                return place;
        if (element_has_name(e, "primitive")) {
                if (audit_find_primitive(a, e))
                        *place = *audit_find_primitive(a, e);
                else /* A fence device does not count as missing here, because audit_fencing() reports it. */
                        place->missing = !element_is_stonith(e);
                return place;
        }
        for (const struct directive *c = e->first; c; c = c->next) {
                if (!element_has_name(c, "primitive") && !element_has_name(c, "resource_ref") &&
                    !element_is_container(c))
                        continue;
                const struct audit_position *member =
                        locate_resource(a, element_attribute(c, "id"), depth + 1);
                place->missing |=
                        member->missing || (place->group && member->group && member->group != place->group);
                if (!member->group)
                        continue;
                place->first = place->group ? place->first : member->first;
                place->last = member->last;
                place->group = member->group;
                place->promotable |= member->promotable;
        }
        return place;
}

/* Returns where the Pacemaker resource, group or clone with this ID is in the generated haven.conf. Never
 * returns NULL; if the resource was not imported, the result has `missing` set. */
static const struct audit_position *audit_locate_resource(struct audit_context *a, const char *id)
{
        return locate_resource(a, id, 0);
}

/* Returns true if the generated `filesystem` section uses the same device as Pacemaker's parameter `device`.
 * The names can differ, because the importer replaces udev links and aliases of a DRBD device with
 * /dev/drbdN. */
static bool is_same_device(const struct audit_position *place, const char *device)
{
        static const char link[] = "/dev/drbd/by-res/";
        const struct import_item *drbd = import_find_item(place->group->item, "drbd");
        const char *resource =
                drbd ? element_parameter((struct directive *)drbd->origin, "drbd_resource") : nullptr;

        if (!resource || !text_starts_with(device, link))
                return import_has_value(place->section, "device", device) ||
                       text_starts_with(device, "/dev/drbd_");
        device += strlen(link);
        return strcspn(device, "/") == strlen(resource) && text_starts_with(device, resource);
}

static bool is_parameter_preserved(const struct audit_position *place, const char *name, const char *value)
{
        const struct import_item *section = place->section;

        if (strcmp(section->keyword, "ocf") == 0)
                return import_has_value(section, name, value) || pcm_is_legacy_meta_attribute(name);
        if (strcmp(section->keyword, "filesystem") == 0 && strcmp(name, "device") == 0)
                return is_same_device(place, value);
        if (strcmp(section->keyword, "filesystem") == 0 && strcmp(name, "directory") == 0)
                return strcmp(section->title, value) == 0;
        if (strcmp(section->keyword, "address") == 0 && strcmp(name, "ip") == 0)
                return text_starts_with(section->title, value);
        return true;
}

static void audit_parameters(const struct audit_context *a, struct directive *e,
                             const struct audit_position *place)
{
        const char *id = element_attribute(e, "id");

        for (const struct directive *set = e->first; set; set = set->next) {
                bool conditional = *element_attribute(set, "id-ref"),
                     parameters = element_has_name(set, "instance_attributes");
                if (!parameters && !element_has_name(set, "meta_attributes"))
                        continue;
                for (const struct directive *pair = set->first; pair; pair = pair->next) {
                        const char *name = element_attribute(pair, "name");
                        conditional |= element_has_name(pair, "rule") || *element_attribute(pair, "id-ref");
                        if (parameters && *name &&
                            !is_parameter_preserved(place, name, element_parameter(e, name)))
                                import_add_remark(
                                        a->im, REMARK_UNSAFE, pair->location, nullptr,
                                        "parameter %.60s of resource %.200s is not imported: the name or the "
                                        "value of the parameter is not valid in haven.conf",
                                        name, id);
                }
                if (conditional)
                        import_add_remark(
                                a->im, parameters ? REMARK_UNSAFE : REMARK_NOT_IMPORTED, set->location,
                                nullptr,
                                "rules and id-ref references in the %s of resource %.200s are not evaluated by "
                                "the importer; check that the imported values are the ones that you need",
                                parameters ? "parameters" : "meta attributes", id);
        }
}

/* Reports a resource that depends on a feature that haven lacks (the distributed lock manager, guest nodes or
 * Pacemaker Remote), even if the resource itself was imported. */
static void audit_unsupported_features(const struct audit_context *a, struct directive *e)
{
        const char *type = element_attribute(e, "type"), *fstype = element_parameter(e, "fstype");

        if (text_list_contains("controld,dlm,o2cb,clvm,clvmd,cmirrord,lvmlockd,cman", type) ||
            (fstype && text_list_contains("gfs,gfs2,ocfs2", fstype)))
                import_add_remark(
                        a->im, REMARK_UNSAFE, e->location, nullptr,
                        "resource %.200s needs the distributed lock manager (DLM), which haven does not support; keep Pacemaker for "
                        "cluster file systems and clustered LVM, or use a file system that one node mounts at a time",
                        element_attribute(e, "id"));
        if (element_nvpair_value(e, "meta_attributes", "remote-node"))
                import_add_remark(
                        a->im, REMARK_UNSAFE, e->location, nullptr,
                        "node %.60s is not imported: haven runs resource %.200s, but does not support Pacemaker's guest nodes and "
                        "manages nothing inside the guest",
                        element_nvpair_value(e, "meta_attributes", "remote-node"),
                        element_attribute(e, "id"));
        if (element_is_remote(e))
                import_add_remark(
                        a->im, REMARK_UNSAFE, e->location, nullptr,
                        "node %.60s is not imported: haven does not support Pacemaker Remote; install haven on that machine, "
                        "and add a 'node' section for it",
                        element_attribute(e, "id"));
}

static void audit_resource(const struct audit_context *a, struct directive *e)
{
        const struct audit_position *place = audit_find_primitive(a, e);

        audit_unsupported_features(a, e);
        if (place)
                audit_parameters(a, e, place);
        else if (!element_is_stonith(e) && !element_is_remote(e))
                audit_report_omission(
                        a, true, element_has_name(e, "bundle") ? "bundle" : "resource", e,
                        arena_map_get(&a->importer->resources, element_attribute(e, "id")) != e ||
                                        !*element_attribute(e, "id")
                                ? "its name is missing or is not unique; give it a unique id and repeat the import"
                                : "the importer could not convert it; add it to the new configuration by hand");
}

/* --- Constraints --- */

/* Verifies that the groups of the generated haven.conf enforce each Pacemaker constraint, and reports the
 * constraints that they do not. */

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

        return i ? i->value : nullptr;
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
        for (const struct directive *set = count ? nullptr : e->first; set; set = set->next, number++)
                for (const struct directive *ref = set->first; ref; ref = ref->next) {
                        if (count == CONSTRAINT_MEMBERS_MAX)
                                return count + 1;
                        term[count++] = (struct constraint_member){
                                element_attribute(ref, "id"),
                                element_attribute(set, order ? "action" : "role"), set, number, nullptr};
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
        bool backward = same_set && !element_has_value(x->set, "ordering", "listed");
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
                        const char *pair_why = nullptr;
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
        enum constraint_loss loss =
                score == -INFINITY && !text_starts_with(element_attribute(e, "id"), "cli-")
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

        for (const struct directive *rule = has_node ? nullptr : e->first; rule; rule = rule->next) {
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

static void audit_constraints(struct audit_context *a)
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

/* --- Fencing --- */

/* Audits the fencing and quorum of a Pacemaker import: the generated haven.conf must prevent split brain
 * wherever the original did. */

static bool is_section(const struct import_item *i, const char *word)
{
        return strcmp(i->keyword, word) == 0;
}

/* Returns true if the generated haven.conf has a `fence` section for the node. If `id` is not NULL, the
 * section must come from the Pacemaker fence device with that ID. If `level` is not NULL, the section must
 * have that fencing level. */
static bool has_fence_section(const struct audit_context *a, int node, const char *id, const char *level)
{
        for (const struct import_item *f = a->im->root.first; f; f = f->next) {
                if (!is_section(f, "fence") || !import_has_value(f, "node", a->importer->node[node]) ||
                    (id && !element_has_value(f->origin, "id", id)))
                        continue;
                const struct import_item *own = import_find_item(f, "level");
                if (!level || atoi(own ? own->value->text : "1") == atoi(level))
                        return true;
        }
        return false;
}

/* Returns whether the resource is stopped by its own target-role, or by that of a group or clone that
 * contains it. */
static bool is_device_stopped(const struct audit_context *a, const struct directive *device)
{
        const struct pcm_top_resource *top =
                arena_map_get(&a->importer->top_resource_by_id, element_attribute(device, "id"));

        for (const struct pcm_member *m = top ? top->member : nullptr; m; m = m->next) {
                const char *role =
                        m->element == device ? pcm_meta_attribute(a->importer, m, "target-role") : nullptr;
                if (role)
                        return strcasecmp(role, "stopped") == 0;
        }
        return false;
}

static void audit_fence_device(const struct audit_context *a, const struct directive *e, bool enabled)
{
        const char *type = element_attribute(e, "type");

        if (!audit_find_primitive(a, e))
                audit_report_omission(
                        a,
                        enabled && !is_device_stopped(a, e) &&
                                !(strcmp(type, "fence_watchdog") == 0 &&
                                  import_find_item(&a->im->root, "watchdog")),
                        "fence device", e,
                        "the importer could not convert it; add a 'fence' section for it by hand");
}

/* Returns true if Pacemaker ignores the fencing-level element `level` for the node, because another element
 * selects the node more specifically. A name overrides a pattern, and a pattern overrides an attribute. */
static bool is_fencing_level_overridden(const struct audit_context *a, const struct directive *level,
                                        int node)
{
        for (const struct directive *l = level->parent->first; l; l = l->next)
                if (pcm_fencing_level_specificity(l) > pcm_fencing_level_specificity(level) &&
                    pcm_fencing_level_matches(a->importer, l, node) > 0)
                        return true;
        return false;
}

/* Verifies that the generated haven.conf has every device of a Pacemaker fencing level. A level that lacks
 * one of its devices would report success while the node is still running, for example with one of two power
 * supplies still on. */
static void audit_fencing_level(const struct audit_context *a, const struct directive *level)
{
        const char *index = element_attribute(level, "index"), *devices = element_attribute(level, "devices");

        for (int n = 0; n < a->importer->node_count; n++) {
                int matches = pcm_fencing_level_matches(a->importer, level, n);
                char *copy = arena_strdup(&a->im->arena, devices), *save = nullptr;
                if (matches < 0) {
                        import_add_remark(
                                a->im, REMARK_UNSAFE, level->location, nullptr,
                                "fencing level %.10s (%.200s) is not imported: its target is a node attribute that no node has, or "
                                "an unsupported pattern; set 'level' in the 'fence' sections",
                                index, devices);
                        return;
                }
                if (!matches || is_fencing_level_overridden(a, level, n))
                        continue;
                for (char *id = strtok_r(copy, ", ", &save); id; id = strtok_r(nullptr, ", ", &save))
                        if (!has_fence_section(a, n, id, index))
                                import_add_remark(
                                        a->im, REMARK_UNSAFE, level->location, nullptr,
                                        "in the new configuration, fencing level %.10s of node %s does not include fence device "
                                        "%.200s; to keep the fencing order, give that node a 'fence' section for the device with the "
                                        "matching 'level'",
                                        index, a->importer->node[n], id);
        }
}

static void audit_on_fail(struct audit_context *a, struct directive *op)
{
        const struct directive *resource = op->parent->parent;
        const struct audit_position *place = resource ? audit_find_primitive(a, resource) : nullptr;
        const char *name = element_attribute(op, "name");

        if (!place || !place->group ||
            strcmp(pcm_operation_option(a->importer, op, "on-fail"), "fence") != 0 ||
            strcmp(name, "stop") == 0)
                return;
        if (strcmp(name, "monitor") != 0 || !import_has_value(place->group->item, "on-failure", "fence"))
                import_add_remark(
                        a->im, REMARK_UNSAFE, op->location, nullptr,
                        "resource %.200s: haven does not fence a node when the %.30s operation fails (on-fail = fence); it stops the "
                        "group there and fails it over. Check the group's 'on-failure' and 'on-stop-failure' settings",
                        element_attribute(resource, "id"), name);
}

static bool has_arbiter(const struct audit_context *a, const char *type)
{
        const struct import_item *arbiter = import_find_item(&a->im->root, "arbiter");

        return arbiter && strcmp(arbiter->title, type) == 0;
}

static bool has_majority_quorum(const struct audit_context *a)
{
        return a->importer->node_count % 2 || has_arbiter(a, "disk") || has_arbiter(a, "majority");
}

/* Returns true if the generated configuration can rely on its watchdog instead of fence devices. That
 * requires majority quorum, so that one side of a network partition is certain to lose the quorum and reset
 * itself. */
static bool has_watchdog_self_fencing(const struct audit_context *a)
{
        return import_find_item(&a->im->root, "watchdog") && has_majority_quorum(a);
}

/* Returns whether the group can start elsewhere while its old node might still run it. */
static bool can_start_without_fencing(const struct audit_context *a, const struct import_item *group)
{
        bool only_addresses = true;

        for (const struct import_item *i = group->first; i; i = i->next)
                only_addresses &= !i->is_section || is_section(i, "address");
        return !import_has_value(group, "everywhere", "yes") &&
               !import_has_value(group, "exclusive", "data") &&
               !((only_addresses || import_find_item(group, "drbd")) && has_majority_quorum(a));
}

/* For a Pacemaker cluster that used fencing, warns unless the generated haven.conf can fence every node and
 * makes failover wait for fencing. */
static void audit_fencing_coverage(const struct audit_context *a)
{
        const struct pcm_importer *p = a->importer;
        bool arbiter = has_arbiter(a, "fence"), covered = true;

        for (int n = 0; n < p->node_count; n++)
                if (!has_fence_section(a, n, nullptr, nullptr) && !has_watchdog_self_fencing(a)) {
                        import_add_remark(
                                a->im, REMARK_UNSAFE, p->location, nullptr,
                                "the original configuration uses fencing, but no fence device of the new configuration can fence node %s%s",
                                p->node[n],
                                p->node_count == 2 && !arbiter
                                        ? "; add 'fence' sections for both nodes, and an 'arbiter fence' "
                                          "section"
                                        : "");
                        covered = false;
                }
        for (const struct import_item *g = a->im->root.first; g && covered && !arbiter; g = g->next)
                if (is_section(g, "group") && can_start_without_fencing(a, g))
                        import_add_remark(
                                a->im, REMARK_UNSAFE, p->location, nullptr,
                                "group %s can fail over before the failed node has been fenced; to make "
                                "failover wait for fencing, set 'exclusive = data' in the group",
                                g->title);
}

/* For a Pacemaker cluster that prevented split brain by quorum alone, without fencing, warns if the generated
 * haven.conf loses that protection. */
static void audit_quorum(const struct audit_context *a)
{
        const struct pcm_importer *p = a->importer;
        const char *policy = pcm_cluster_property(p, "no-quorum-policy");

        if (has_majority_quorum(a) || (policy && strcmp(policy, "ignore") == 0))
                return;
        if (p->quorum_device.file)
                import_add_remark(
                        a->im, REMARK_UNSAFE, p->quorum_device, nullptr,
                        "the quorum device is not imported, so a network partition can cause a group to run on "
                        "both sides (split brain); add 'arbiter witness'");
        else if (p->node_count > 2)
                import_add_remark(
                        a->im, REMARK_UNSAFE, p->location, nullptr,
                        "if the %d nodes split into equal halves, Pacemaker stops all resources, but haven can "
                        "run a group in both halves (split brain); add an arbiter, such as 'arbiter witness'",
                        p->node_count);
}

static void audit_fencing(struct audit_context *a)
{
        const struct pcm_importer *p = a->importer;
        const char *setting = pcm_fencing_property(p, "enabled"),
                   *watchdog = pcm_fencing_property(p, "watchdog-timeout");
        bool enabled = !pcm_is_false(setting), devices = false;

        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (element_is_stonith(e)) {
                        audit_fence_device(a, e, enabled);
                        devices = true;
                } else if (element_has_name(e, "fencing-level") && enabled) {
                        audit_fencing_level(a, e);
                } else if (element_has_name(e, "fencing-level")) {
                        import_add_remark(
                                a->im, REMARK_NOT_IMPORTED, e->location, nullptr,
                                "the fencing topology is not imported, because fencing is disabled in the "
                                "original configuration");
                } else if (element_has_name(e, "op") && enabled) {
                        audit_on_fail(a, e);
                }
        if (watchdog && (watchdog[0] == '-' || pcm_convert_duration(a->im, watchdog)) && enabled &&
            !devices && !has_watchdog_self_fencing(a))
                import_add_remark(
                        a->im, REMARK_UNSAFE, p->location, nullptr,
                        "watchdog fencing (stonith-watchdog-timeout = %.30s) is not sufficient for an even number of "
                        "nodes, because both sides of a network partition can keep running. Add 'arbiter witness', "
                        "and set 'exclusive = data' in the groups, so that failover waits until the watchdog has "
                        "reset the failed node",
                        watchdog);
        if (enabled && !devices && !import_find_item(&a->im->root, "watchdog"))
                import_add_remark(
                        a->im, REMARK_CHANGED, p->location, nullptr,
                        "the Pacemaker configuration has no fence device and does not disable fencing, "
                        "so Pacemaker would start no resources; haven will run the resources without "
                        "fencing");
        if (p->node_count < 2)
                return;
        if (enabled && (devices || setting || has_watchdog_self_fencing(a))) {
                audit_fencing_coverage(a);
                if (p->quorum_device.file)
                        import_add_remark(
                                a->im, REMARK_NOT_IMPORTED, p->quorum_device, nullptr,
                                "the quorum device is not imported; haven's equivalent is an 'arbiter "
                                "witness' section");
                return;
        }
        audit_quorum(a);
}

void pcm_audit_import(const struct pcm_importer *p)
{
        struct arena_map empty = {.arena = &p->im->arena};
        struct audit_context a = {
                .importer = p, .im = p->im, .groups = empty, .origins = empty, .positions = empty};

        index_output_sections(&a);
        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (element_has_name(e, "primitive") || element_has_name(e, "bundle"))
                        audit_resource(&a, e);
                else if (element_has_name(e, "unreadable"))
                        import_add_remark(
                                a.im, REMARK_UNSAFE, e->location, nullptr,
                                "lines that begin with '%s' are not read, so any resources or constraints "
                                "that they define are missing; import the output of 'cibadmin -Q' or 'pcs "
                                "cluster cib' instead",
                                element_attribute(e, "keyword"));
        audit_constraints(&a);
        audit_fencing(&a);
}
