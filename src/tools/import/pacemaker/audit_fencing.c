/* Audits the fencing and quorum of a Pacemaker import: the generated haven.conf must prevent split brain
 * wherever the original did. See audit.h. */
#include "tools/import/pacemaker/audit.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

static bool is_section(const struct import_item *i, const char *word)
{
        return i->keyword && strcmp(i->keyword, word) == 0;
}

/* Returns true if the generated haven.conf has a `fence` section for the node. If `id` is not NULL, the
 * section must come from the Pacemaker fence device with that ID. If `level` is not NULL, the section must
 * have that fencing level. */
static bool has_fence_section(const struct audit_context *a, int node, const char *id, const char *level)
{
        for (const struct import_item *f = a->im->root.first; f; f = f->next) {
                if (!is_section(f, "fence") || !import_has_value(f, "node", a->importer->node[node]) ||
                    (id && strcmp(element_attribute(f->origin, "id"), id) != 0))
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

        for (const struct pcm_member *m = top ? top->member : NULL; m; m = m->next) {
                const char *role =
                        m->element == device ? pcm_meta_attribute(a->importer, m, "target-role") : NULL;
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
                char *copy = arena_format(&a->im->arena, "%s", devices), *save = NULL;
                if (matches < 0) {
                        import_add_remark(
                                a->im, REMARK_UNSAFE, level->location, NULL,
                                "fencing level %.10s (%.200s) is not imported: its target is a node attribute that no node has, or "
                                "an unsupported pattern; set 'level' in the 'fence' sections",
                                index, devices);
                        return;
                }
                if (!matches || is_fencing_level_overridden(a, level, n))
                        continue;
                for (char *id = strtok_r(copy, ", ", &save); id; id = strtok_r(NULL, ", ", &save))
                        if (!has_fence_section(a, n, id, index))
                                import_add_remark(
                                        a->im, REMARK_UNSAFE, level->location, NULL,
                                        "in the new configuration, fencing level %.10s of node %s does not include fence device "
                                        "%.200s; to keep the fencing order, give that node a 'fence' section for the device with the "
                                        "matching 'level'",
                                        index, a->importer->node[n], id);
        }
}

static void audit_on_fail(struct audit_context *a, struct directive *op)
{
        const struct directive *resource = op->parent->parent;
        const struct audit_position *place = resource ? audit_find_primitive(a, resource) : NULL;
        const char *name = element_attribute(op, "name");

        if (!place || !place->group ||
            strcmp(pcm_operation_option(a->importer, op, "on-fail"), "fence") != 0 ||
            strcmp(name, "stop") == 0)
                return;
        if (strcmp(name, "monitor") != 0 || !import_has_value(place->group->item, "on-failure", "fence"))
                import_add_remark(
                        a->im, REMARK_UNSAFE, op->location, NULL,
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
                if (!has_fence_section(a, n, NULL, NULL) && !has_watchdog_self_fencing(a)) {
                        import_add_remark(
                                a->im, REMARK_UNSAFE, p->location, NULL,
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
                                a->im, REMARK_UNSAFE, p->location, NULL,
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
                        a->im, REMARK_UNSAFE, p->quorum_device, NULL,
                        "the quorum device is not imported, so a network partition can cause a group to run on "
                        "both sides (split brain); add 'arbiter witness'");
        else if (p->node_count > 2)
                import_add_remark(
                        a->im, REMARK_UNSAFE, p->location, NULL,
                        "if the %d nodes split into equal halves, Pacemaker stops all resources, but haven can "
                        "run a group in both halves (split brain); add an arbiter, such as 'arbiter witness'",
                        p->node_count);
}

void audit_fencing(struct audit_context *a)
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
                                a->im, REMARK_NOT_IMPORTED, e->location, NULL,
                                "the fencing topology is not imported, because fencing is disabled in the "
                                "original configuration");
                } else if (element_has_name(e, "op") && enabled) {
                        audit_on_fail(a, e);
                }
        if (watchdog && (watchdog[0] == '-' || pcm_convert_duration(a->im, watchdog)) && enabled &&
            !devices && !has_watchdog_self_fencing(a))
                import_add_remark(
                        a->im, REMARK_UNSAFE, p->location, NULL,
                        "watchdog fencing (stonith-watchdog-timeout = %.30s) is not sufficient for an even number of "
                        "nodes, because both sides of a network partition can keep running. Add 'arbiter witness', "
                        "and set 'exclusive = data' in the groups, so that failover waits until the watchdog has "
                        "reset the failed node",
                        watchdog);
        if (enabled && !devices && !import_find_item(&a->im->root, "watchdog"))
                import_add_remark(
                        a->im, REMARK_CHANGED, p->location, NULL,
                        "the Pacemaker configuration has no fence device and does not disable fencing, "
                        "so Pacemaker would start no resources; haven will run the resources without "
                        "fencing");
        if (p->node_count < 2)
                return;
        if (enabled && (devices || setting || has_watchdog_self_fencing(a))) {
                audit_fencing_coverage(a);
                if (p->quorum_device.file)
                        import_add_remark(
                                a->im, REMARK_NOT_IMPORTED, p->quorum_device, NULL,
                                "the quorum device is not imported; haven's equivalent is an 'arbiter "
                                "witness' section");
                return;
        }
        audit_quorum(a);
}
