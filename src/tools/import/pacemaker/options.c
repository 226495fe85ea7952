/* Imports Pacemaker's cluster properties, node attributes and meta attributes. Each option is translated,
 * ignored because it has no meaning for haven, or reported. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/output/secret.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define RESTARTS_MAX 100

static const char *find_nvpair_value(const struct directive *set, const char *name)
{
        for (struct directive *pair = set ? set->first : nullptr; pair; pair = element_next(set, pair))
                if (element_has_name(pair, "nvpair") && element_has_value(pair, "name", name) &&
                    !element_has_rule(pair->parent))
                        return element_attribute(pair, "value");
        return nullptr;
}

/* Looks up a cluster-wide option, with caching. If the option is set more than once, the first value wins in
 * an XML CIB, and the last value wins in a script of crm commands. */
static const char *find_cluster_option(const struct pcm_importer *p, const char *set, const char *name)
{
        const char *key = arena_format(&p->im->arena, "%s %s", set, name), *value = nullptr;
        const char **known = arena_map_get(p->options, key);

        if (known)
                return *known;
        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (element_has_name(e, set) && find_nvpair_value(e, name) &&
                    (!value || e->parent == p->root))
                        value = find_nvpair_value(e, name);
        known = arena_alloc(&p->im->arena, sizeof(*known));
        *known = value;
        arena_map_put(p->options, key, (void *)known);
        return value;
}

const char *pcm_cluster_property(const struct pcm_importer *p, const char *name)
{
        return find_cluster_option(p, "cluster_property_set", name);
}

const char *pcm_fencing_property(const struct pcm_importer *p, const char *name)
{
        const char *value = pcm_cluster_property(p, arena_format(&p->im->arena, "fencing-%s", name));

        return value ? value : pcm_cluster_property(p, arena_format(&p->im->arena, "stonith-%s", name));
}

const char *pcm_meta_attribute(const struct pcm_importer *p, const struct pcm_member *m, const char *name)
{
        for (; m; m = m->parent) {
                const char *value = element_nvpair_value(m->element, "meta_attributes", name);
                if (value)
                        return value;
        }
        return find_cluster_option(p, "rsc_defaults", name);
}

const char *pcm_operation_default(const struct pcm_importer *p, const char *name)
{
        return find_cluster_option(p, "op_defaults", name);
}

static double get_meta_score(const struct pcm_importer *p, const struct pcm_member *m, const char *name)
{
        const char *value = pcm_meta_attribute(p, m, name);

        return pcm_parse_score(value ? value : "0");
}

/* Reads the stickiness, priority and clone options of the top-level resource `u`. The stickiness of a group
 * is the sum over its members. */
void pcm_read_resource_options(const struct pcm_importer *p, struct pcm_top_resource *u)
{
        const struct pcm_member top = {.element = u->element};
        const char *fallback = pcm_cluster_property(p, "default-resource-stickiness"),
                   *copies = pcm_meta_attribute(p, &top, "clone-max");

        for (const struct pcm_member *m = u->member; m; m = m->next) {
                const char *value = pcm_meta_attribute(p, m, "resource-stickiness");
                u->stickiness += fmax(-PCM_INFINITY, pcm_parse_score(value      ? value
                                                                     : fallback ? fallback
                                                                                : "0"));
        }
        u->priority = get_meta_score(p, &top, "priority");
        u->clone_max =
                copies && atoi(copies) >= 0 && atoi(copies) < p->node_count ? atoi(copies) : p->node_count;
        u->promotable = element_has_name(u->element, "master") ||
                        (element_has_name(u->element, "clone") &&
                         pcm_is_true(element_nvpair_value(u->element, "meta_attributes", "promotable")));
        u->everywhere =
                element_has_name(u->element, "clone") && !u->promotable && !(copies && atoi(copies) == 1);
}

/* Converts Pacemaker's stickiness, migration-threshold and failure-timeout to the group's `failback`,
 * `restart` and `forgive` settings. The lowest migration-threshold of all members is used, because the
 * failure of any member moves the whole group. */
void pcm_convert_resource_options(struct pcm_importer *p, struct pcm_top_resource *top)
{
        const char *forgive = nullptr;
        double threshold = 0;

        if (top->no_failback)
                import_set_value(p->im, top->item, "failback", "manual");
        for (const struct pcm_member *m = top->member; m; m = m->next) {
                const char *value = pcm_meta_attribute(p, m, "migration-threshold");
                double own = value ? pcm_parse_score(value) : 0;
                if (own > 0 && (threshold == 0 || own < threshold))
                        threshold = own;
                forgive = forgive ? forgive
                                  : pcm_convert_duration(p->im, pcm_meta_attribute(p, m, "failure-timeout"));
        }
        if (threshold > 0)
                import_set_value(p->im, top->item, "restart", "%d in 1h",
                                 threshold > RESTARTS_MAX ? RESTARTS_MAX : (int)threshold - 1);
        if (forgive)
                import_set_value(p->im, top->item, "forgive", "%s", forgive);
}

/* Returns the explanation for the import report of why a Pacemaker cluster property is not imported. Returns
 * NULL if the property is converted or has no effect. The other *_remark_text() functions do the same for
 * other kinds of options. */

static const char *property_remark_text(const struct pcm_importer *p, const char *name, const char *value)
{
        if (text_has_word(
                    "stonith-enabled fencing-enabled stonith-action fencing-action stonith-timeout fencing-timeout "
                    "stonith-watchdog-timeout fencing-watchdog-timeout symmetric-cluster placement-strategy have-watchdog default-resource-stickiness "
                    "dc-version cluster-infrastructure cluster-name last-lrm-refresh expected-quorum-votes start-failure-is-fatal "
                    "cluster-recheck-interval pe-error-series-max pe-input-series-max pe-warn-series-max "
                    "cluster-delay batch-limit dc-deadtime stop-all-resources maintenance-mode is-managed-default",
                    name))
                return nullptr;
        if (strcmp(name, "no-quorum-policy") == 0)
                return strcmp(value, "stop") == 0 || (strcmp(value, "ignore") == 0 && p->node_count <= 2)
                               ? nullptr
                               : "haven always stops the groups on nodes that have lost quorum";
        if (strcmp(name, "node-health-strategy") == 0)
                return strcmp(value, "none") == 0
                               ? nullptr
                               : "haven ignores Pacemaker's health attributes; to move groups away from an unhealthy "
                                 "node, add a 'check' section to its node section";
        if (strcmp(name, "default-action-timeout") == 0)
                return "set 'start-timeout' and 'stop-timeout' in each resource instead";
        if (text_has_word("migration-threshold failure-timeout", name))
                return "haven has no cluster-wide setting for this; in each group, set 'restart' "
                       "(local restarts before a failover) and 'forgive' (time until a failure is "
                       "cleared) instead";
        return "haven has no equivalent";
}

static const char *clone_option_remark_text(const struct pcm_importer *p, const struct pcm_top_resource *top,
                                            const char *name, const char *value)
{
        const struct import_item *nodes = top && top->item ? import_find_item(top->item, "nodes") : nullptr;
        int count = 0;

        if (text_has_word("master-max promoted-max master-node-max promoted-node-max", name))
                return atoi(value) == 1 ? nullptr
                                        : "haven promotes exactly one instance of a promotable resource";
        if (strcmp(name, "clone-node-max") == 0)
                return atoi(value) == 1 ? nullptr
                                        : "haven runs exactly one instance of a cloned resource on each node";
        if (strcmp(name, "clone-min") == 0)
                return atoi(value) <= 1 ? nullptr
                                        : "haven starts dependent groups as soon as one instance runs";
        if (strcmp(name, "globally-unique") == 0)
                return pcm_is_true(value) ? "haven does not support unique clones; all instances of a cloned "
                                            "resource are identical"
                                          : nullptr;
        for (const struct item_value *v = nodes ? nodes->value : nullptr; v; v = v->next)
                count++;
        if (atoi(value) == 0 || atoi(value) >= (nodes ? count : p->node_count) ||
            (nodes && import_find_item(top->item, "instances")) ||
            (top && !top->everywhere && !top->promotable && atoi(value) == 1))
                return nullptr;
        return "haven cannot limit the instances of a promotable clone, or of a clone with which other resources are colocated, "
               "and runs one on every node of the group; to run fewer instances, remove nodes from "
               "the group's 'nodes' setting";
}

static const char *meta_attribute_remark_text(const struct pcm_importer *p, const struct directive *resource,
                                              const char *name, const char *value)
{
        const struct pcm_top_resource *top =
                arena_map_get(&p->top_resource_by_id, element_attribute(resource, "id"));
        bool device = element_is_stonith(resource) ||
                      (top && !top->item && top->member && element_is_stonith(top->member->element));

        if (text_has_word(
                    "resource-stickiness migration-threshold failure-timeout promotable interleave ordered notify priority is-managed maintenance allow-migrate critical",
                    name))
                return nullptr;
        if (device && text_has_word("target-role provides clone-max", name))
                return nullptr;
        if (text_has_word(
                    "clone-max clone-node-max master-max promoted-max master-node-max promoted-node-max clone-min globally-unique",
                    name))
                return clone_option_remark_text(p, top, name, value);
        if (strcmp(name, "target-role") == 0)
                return pcm_role_is_unpromoted(value)
                               ? "haven always promotes one instance of a promotable resource"
                               : nullptr;
        if (strcmp(name, "allow_migrate") == 0)
                return pcm_is_true(value)
                               ? "this spelling is obsolete; for live migration, rename the option to allow-migrate and repeat the import"
                               : nullptr;
        if (strcmp(name, "requires") == 0)
                return strcmp(value, "unfencing") == 0
                               ? "in haven, a group waits for unfencing only if the group has 'exclusive = data' and a fence section has 'unfence = yes'"
                               : "in haven, the failover of a group waits for fencing only if the group has "
                                 "'exclusive = data'";
        if (strcmp(name, "container") == 0)
                return "haven runs the resource on the node of its container, but does not restart the container when the resource fails";
        if (strcmp(name, "collocated") == 0 && !pcm_is_false(value))
                return nullptr;
        return "haven has no equivalent; if you rely on this option, look for an alternative in haven-groups(5)";
}

/* Returns the explanation for the import report of why a node attribute is not imported, or NULL if none is
 * needed. Attributes that were imported get no remark, and neither do the promotion scores ("master-...")
 * that agents store for themselves. */
static const char *node_attribute_remark_text(const struct pcm_importer *p, const char *name,
                                              const char *value)
{
        if (strcmp(name, "maintenance") == 0)
                return pcm_is_true(value)
                               ? "maintenance of a node is not a setting in haven; run 'haven maintenance node NODE on' instead"
                               : nullptr;
        if (strcmp(name, "standby") == 0 || arena_map_get(&p->attributes, name) ||
            text_starts_with(name, "master-"))
                return nullptr;
        return "this node attribute was not copied, which matters only if a resource agent reads it; "
               "location rules that test the attribute were converted into the groups' 'nodes' settings";
}

static void report_nvpair_if_not_imported(struct pcm_importer *p, const struct directive *pair)
{
        const char *name = element_attribute(pair, "name"), *value = element_attribute(pair, "value"),
                   *advice = nullptr, *of = "";
        const struct directive *set = pair->parent, *owner = set;

        while (owner->parent && !element_has_name(owner, "cluster_property_set") &&
               !element_has_name(owner, "rsc_defaults") && !element_has_name(owner, "op_defaults") &&
               !element_has_name(owner, "node") && !element_has_name(owner, "op") &&
               !element_has_name(owner, "primitive") && !element_is_container(owner))
                owner = owner->parent;
        if (!owner->parent || !*name || element_has_name(owner, "op"))
                return;
        if (element_has_rule(set) && !*element_attribute(owner, "uname") &&
            !element_has_name(owner, "primitive") && !element_is_container(owner)) {
                advice =
                        "this default depends on a Pacemaker rule, which the importer does not evaluate; if you need "
                        "the value, set its equivalent in the new configuration by hand";
        } else if (element_has_name(owner, "op_defaults")) {
                advice = text_has_word("timeout on-fail record-pending", name)
                                 ? nullptr
                                 : "haven has no equivalent of this operation default";
        } else if (element_has_name(owner, "cluster_property_set")) {
                advice = property_remark_text(p, name, value);
        } else if (element_has_name(owner, "rsc_defaults")) {
                advice = meta_attribute_remark_text(p, owner, name, value);
        } else if (element_has_name(owner, "node")) {
                of = arena_format(&p->im->arena, " of node %.100s", element_attribute(owner, "uname"));
                if (element_has_name(set, "instance_attributes"))
                        advice = node_attribute_remark_text(p, name, value);
        } else {
                of = arena_format(&p->im->arena, " of resource %.100s", element_attribute(owner, "id"));
                if (element_has_name(set, "utilization"))
                        pcm_report_ignored_utilization(p, pair, element_attribute(owner, "id"));
                else if (element_has_name(set, "meta_attributes"))
                        advice = meta_attribute_remark_text(p, owner, name, value);
                else if (pcm_is_legacy_meta_attribute(name))
                        import_add_remark(
                                p->im, REMARK_NOT_IMPORTED, pair->location, nullptr,
                                "parameter %.60s%s: Pacemaker 2.0 and later ignore this option too, because it is not among the meta "
                                "attributes; if an older release applies it, move it there and repeat the import",
                                name, of);
                else if (element_is_container(owner)) /* Omit the value, which might be a secret. */
                        import_add_remark(
                                p->im, REMARK_NOT_IMPORTED, pair->location, nullptr,
                                "parameter %.60s%s: in haven, the resources of a group or clone do not "
                                "inherit parameters; set the parameter in each resource",
                                name, of);
        }
        if (advice)
                import_add_remark(p->im, REMARK_NOT_IMPORTED, pair->location, nullptr, "%.60s = %.60s%s: %s",
                                  name, secret_is_sensitive_name(name) ? REDACT_PLACEHOLDER : value, of,
                                  advice);
}

void pcm_report_unimported_options(struct pcm_importer *p)
{
        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (element_has_name(e, "nvpair"))
                        report_nvpair_if_not_imported(p, e);
}
