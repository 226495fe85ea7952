/* Audits the fencing and quorum of a Pacemaker import: the draft must prevent split brain wherever the
 * original did. See audit.h. */
#include "tools/import/pacemaker/audit.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

static bool is_section(const struct item *i, const char *word)
{
        return i->word && strcmp(i->word, word) == 0;
}

/* Returns whether a fence section of the draft covers the node. If `id` or `level` is not NULL, the section
 * must also come from that device or have that level. */
static bool is_fenced(const struct audit *a, int node, const char *id, const char *level)
{
        for (const struct item *f = a->im->root.first; f; f = f->next) {
                if (!is_section(f, "fence") || !item_has(f, "node", a->p->node[node]) ||
                    (id && strcmp(element_get(f->origin, "id"), id) != 0))
                        continue;
                const struct item *own = item_find(f, "level");
                if (!level || atoi(own ? own->value->text : "1") == atoi(level))
                        return true;
        }
        return false;
}

/* Returns whether the resource is stopped by its own target-role, or by that of a group or clone that
 * contains it. */
static bool is_stopped(const struct audit *a, const struct directive *device)
{
        const struct pcm_unit *u = names_find(&a->p->units, element_get(device, "id"));

        for (const struct pcm_member *m = u ? u->member : NULL; m; m = m->next) {
                const char *role = m->e == device ? pcm_meta(a->p, m, "target-role") : NULL;
                if (role)
                        return strcasecmp(role, "stopped") == 0;
        }
        return false;
}

static void audit_device(const struct audit *a, const struct directive *e, bool enabled)
{
        const char *type = element_get(e, "type");

        if (!audit_find(a, e))
                audit_report(
                        a,
                        enabled && !is_stopped(a, e) &&
                                !(strcmp(type, "fence_watchdog") == 0 && item_find(&a->im->root, "watchdog")),
                        "fence device", e,
                        "the importer could not convert it; add a 'fence' section for it by hand");
}

/* Returns whether the topology has a level of a higher rank for the node. */
static bool is_outranked(const struct audit *a, const struct directive *level, int node)
{
        for (const struct directive *l = level->in->first; l; l = l->next)
                if (pcm_level_rank(l) > pcm_level_rank(level) && pcm_level_matches(a->p, l, node) > 0)
                        return true;
        return false;
}

/* Verifies that the draft has every device of a fencing level. A level that lacks one of its devices would
 * succeed too early, for example with one of two power supplies still on. */
static void audit_level(const struct audit *a, const struct directive *level)
{
        const char *index = element_get(level, "index"), *devices = element_get(level, "devices");

        for (int n = 0; n < a->p->node_count; n++) {
                int matches = pcm_level_matches(a->p, level, n);
                char *copy = arena_format(&a->im->arena, "%s", devices), *save = NULL;
                if (matches < 0) {
                        remark(a->im, REMARK_UNSAFE, level->at, NULL,
                               "fencing level %.10s (%.200s) is not imported: its target is a node attribute that no node has, or "
                               "an unsupported pattern; set 'level' in the 'fence' sections",
                               index, devices);
                        return;
                }
                if (!matches || is_outranked(a, level, n))
                        continue;
                for (char *id = strtok_r(copy, ", ", &save); id; id = strtok_r(NULL, ", ", &save))
                        if (!is_fenced(a, n, id, index))
                                remark(a->im, REMARK_UNSAFE, level->at, NULL,
                                       "in the new configuration, fencing level %.10s of node %s does not include fence device "
                                       "%.200s; to keep the fencing order, give that node a 'fence' section for the device with the "
                                       "matching 'level'",
                                       index, a->p->node[n], id);
        }
}

static void audit_on_fail(struct audit *a, struct directive *op)
{
        const struct directive *resource = op->in->in;
        const struct audit_place *place = resource ? audit_find(a, resource) : NULL;
        const char *name = element_get(op, "name");

        if (!place || !place->group || strcmp(pcm_operation_option(a->p, op, "on-fail"), "fence") != 0 ||
            strcmp(name, "stop") == 0)
                return;
        if (strcmp(name, "monitor") != 0 || !item_has(place->group->item, "on-failure", "fence"))
                remark(a->im, REMARK_UNSAFE, op->at, NULL,
                       "resource %.200s: haven does not fence a node when the %.30s operation fails (on-fail = fence); it stops the "
                       "group there and fails it over. Check the group's 'on-failure' and 'on-stop-failure' settings",
                       element_get(resource, "id"), name);
}

static bool has_arbiter(const struct audit *a, const char *type)
{
        const struct item *arbiter = item_find(&a->im->root, "arbiter");

        return arbiter && strcmp(arbiter->title, type) == 0;
}

static bool has_majority(const struct audit *a)
{
        return a->p->node_count % 2 || has_arbiter(a, "disk") || has_arbiter(a, "majority");
}

/* Returns true if the draft's watchdog can replace fence devices. That requires that one side of a network
 * partition is certain to lose the quorum, and so resets itself. */
static bool is_self_fencing(const struct audit *a)
{
        return item_find(&a->im->root, "watchdog") && has_majority(a);
}

/* Returns whether the group can start elsewhere while its old node might still run it. */
static bool starts_unfenced(const struct audit *a, const struct item *group)
{
        bool only_addresses = true;

        for (const struct item *i = group->first; i; i = i->next)
                only_addresses &= !i->section || is_section(i, "address");
        return !item_has(group, "everywhere", "yes") && !item_has(group, "exclusive", "data") &&
               !(only_addresses && has_majority(a));
}

/* Audits a configuration that used fencing: every node must be fenceable, and failover must wait for
 * fencing. */
static void audit_coverage(const struct audit *a)
{
        const struct pcm *p = a->p;
        bool arbiter = has_arbiter(a, "fence"), covered = true;

        for (int n = 0; n < p->node_count; n++)
                if (!is_fenced(a, n, NULL, NULL) && !is_self_fencing(a)) {
                        remark(a->im, REMARK_UNSAFE, p->at, NULL,
                               "the original configuration uses fencing, but no fence device of the new configuration can fence node %s%s",
                               p->node[n],
                               p->node_count == 2 && !arbiter
                                       ? "; add 'fence' sections for both nodes, and an 'arbiter fence' "
                                         "section"
                                       : "");
                        covered = false;
                }
        for (const struct item *g = a->im->root.first; g && covered && !arbiter; g = g->next)
                if (is_section(g, "group") && starts_unfenced(a, g))
                        remark(a->im, REMARK_UNSAFE, p->at, NULL,
                               "group %s can fail over before the failed node has been fenced; to make "
                               "failover wait for fencing, set 'exclusive = data' in the group",
                               g->title);
}

/* Audits a configuration that relied on quorum alone. */
static void audit_quorum(const struct audit *a)
{
        const struct pcm *p = a->p;
        const char *policy = pcm_property(p, "no-quorum-policy");

        if (has_majority(a) || (policy && strcmp(policy, "ignore") == 0))
                return;
        if (p->quorum_device.file)
                remark(a->im, REMARK_UNSAFE, p->quorum_device, NULL,
                       "the quorum device is not imported, so a network partition can cause a group to run on "
                       "both sides (split brain); add 'arbiter witness'");
        else if (p->node_count > 2)
                remark(a->im, REMARK_UNSAFE, p->at, NULL,
                       "if the %d nodes split into equal halves, Pacemaker stops all resources, but haven can "
                       "run a group in both halves (split brain); add an arbiter, such as 'arbiter witness'",
                       p->node_count);
}

void audit_fencing(struct audit *a)
{
        const struct pcm *p = a->p;
        const char *setting = pcm_fencing_property(p, "enabled"),
                   *watchdog = pcm_fencing_property(p, "watchdog-timeout");
        bool enabled = !pcm_is_false(setting), devices = false;

        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (element_is_stonith(e)) {
                        audit_device(a, e, enabled);
                        devices = true;
                } else if (element_is(e, "fencing-level") && enabled) {
                        audit_level(a, e);
                } else if (element_is(e, "fencing-level")) {
                        remark(a->im, REMARK_LEFT, e->at, NULL,
                               "the fencing topology is not imported, because fencing is disabled in the "
                               "original configuration");
                } else if (element_is(e, "op") && enabled) {
                        audit_on_fail(a, e);
                }
        if (watchdog && (watchdog[0] == '-' || pcm_time(a->im, watchdog)) && enabled && !devices &&
            !is_self_fencing(a))
                remark(a->im, REMARK_UNSAFE, p->at, NULL,
                       "watchdog fencing (stonith-watchdog-timeout = %.30s) is not sufficient for an even number of "
                       "nodes, because both sides of a network partition can keep running. Add 'arbiter witness', "
                       "and set 'exclusive = data' in the groups, so that failover waits until the watchdog has "
                       "reset the failed node",
                       watchdog);
        if (enabled && !devices && !item_find(&a->im->root, "watchdog"))
                remark(a->im, REMARK_OTHER, p->at, NULL,
                       "the Pacemaker configuration has no fence device and does not disable fencing, "
                       "so Pacemaker would start no resources; haven will run the resources without "
                       "fencing");
        if (p->node_count < 2)
                return;
        if (enabled && (devices || setting || is_self_fencing(a))) {
                audit_coverage(a);
                if (p->quorum_device.file)
                        remark(a->im, REMARK_LEFT, p->quorum_device, NULL,
                               "the quorum device is not imported; haven's equivalent is an 'arbiter "
                               "witness' section");
                return;
        }
        audit_quorum(a);
}
