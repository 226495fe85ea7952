/* Imports Pacemaker's utilization attributes as 'load' and 'capacity'. Resource priorities and
 * anti-colocations decide which group must stop when not all can run, and are imported as 'priority'. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define LOAD_MAX     65535
#define CAPACITY_MAX 1000000
#define PRIORITY_MAX 1000

static long long get_utilization(struct directive *e, const char *name)
{
        const char *value = element_nvpair_value(e, "utilization", name);

        return value && atoi(value) > 0 ? atoi(value) : 0;
}

static long long compute_resource_load(const struct pcm_top_resource *top, const char *name)
{
        long long load = 0;

        for (const struct pcm_member *m = top->member; m; m = m->next) {
                const struct pcm_member *source = m;
                while (source->parent && !element_nvpair_value(source->element, "utilization", name))
                        source = source->parent;
                load += get_utilization(source->element, name);
        }
        return load;
}

/* Returns how scarce the utilization attribute `name` is: the total load of all resources divided by the
 * capacity of the smallest node. If the result is at most 1, everything fits on any node, so the attribute
 * never limits placement. */
static double load_to_capacity_ratio(const struct pcm_importer *p, const char *name)
{
        double load = 0, minimum = INFINITY;

        for (const struct pcm_top_resource *top = p->unit; top; top = top->next)
                load += (double)compute_resource_load(top, name);
        for (int n = 0; n < p->node_count; n++)
                minimum = fmin(minimum, (double)get_utilization(p->node_element[n], name));
        return load / fmax(minimum, 0.5);
}

static bool is_utilization_in_range(const struct pcm_importer *p, const char *name)
{
        for (const struct pcm_top_resource *top = p->unit; top; top = top->next)
                if (compute_resource_load(top, name) > LOAD_MAX)
                        return false;
        for (int n = 0; n < p->node_count; n++)
                if (get_utilization(p->node_element[n], name) > CAPACITY_MAX)
                        return false;
        return true;
}

/* Chooses the utilization attribute to import. haven supports only one measure of load, so the attribute with
 * the highest ratio of total demand to node capacity is used. */
static const char *choose_load_attribute(const struct pcm_importer *p)
{
        struct arena_map seen = {.arena = &p->im->arena};
        const char *measure = nullptr;
        double maximum = 0;

        for (struct directive *e = p->root; e && seen.count < GROUPS_MAX; e = element_next(p->root, e)) {
                const char *name = element_attribute(e, "name");
                if (!element_has_name(e, "nvpair") || !element_has_name(e->parent, "utilization") ||
                    arena_map_get(&seen, name))
                        continue;
                arena_map_put(&seen, name, e);
                if (load_to_capacity_ratio(p, name) > maximum && is_utilization_in_range(p, name)) {
                        maximum = load_to_capacity_ratio(p, name);
                        measure = name;
                }
        }
        return measure;
}

void pcm_convert_capacities(struct pcm_importer *p)
{
        const char *strategy = pcm_cluster_property(p, "placement-strategy");

        p->strategy = !strategy || strcmp(strategy, "default") == 0 ? PCM_STRATEGY_DEFAULT
                      : strcmp(strategy, "balanced") == 0           ? PCM_STRATEGY_BALANCED
                      : strcmp(strategy, "minimal") == 0            ? PCM_STRATEGY_MINIMAL
                                                                    : PCM_STRATEGY_UTILIZATION;
        p->load_attribute = p->strategy == PCM_STRATEGY_DEFAULT ? nullptr : choose_load_attribute(p);
        for (int n = 0; n < p->node_count && p->load_attribute; n++) {
                p->capacity[n] = get_utilization(p->node_element[n], p->load_attribute);
                if (p->capacity[n])
                        import_set_value(p->im, p->node_item[n], "capacity", "%lld", p->capacity[n]);
        }
        for (struct pcm_top_resource *top = p->unit; top && p->load_attribute; top = top->next) {
                top->load = compute_resource_load(top, p->load_attribute);
                for (int n = 0; n < p->node_count; n++)
                        if (top->load > p->capacity[n]) {
                                top->score[n] = -INFINITY;
                                top->banned_nodes |= 1U << n;
                        }
        }
}

/* Sets the groups' `priority`. If two resources must be apart and only one node is left, Pacemaker stops the
 * dependent resource (the "rsc" of the constraint) and keeps the other one. That other group therefore gets
 * the higher priority. */
void pcm_convert_priorities(struct pcm_importer *p)
{
        bool raised = true;

        for (struct pcm_top_resource *top = p->unit; top && p->load_attribute; top = top->next)
                top->haven_priority = (int)fmax(0, fmin(top->priority, PRIORITY_MAX));
        for (int depth = 0; raised && depth < GROUPS_MAX; depth++) {
                raised = false;
                for (struct pcm_top_resource *top = p->unit; top; top = top->next)
                        for (const struct pcm_colocation *c = top->primaries; c; c = c->next_primary) {
                                struct pcm_top_resource *own = pcm_merge_target_or_self(top),
                                                        *other = pcm_merge_target_or_self(c->primary);
                                if (c->score != -INFINITY || !own->item || !other->item ||
                                    !import_has_value(own->item, "apart", other->item->title) ||
                                    import_has_value(other->item, "apart", own->item->title) ||
                                    other->haven_priority > own->haven_priority ||
                                    own->haven_priority == PRIORITY_MAX)
                                        continue;
                                other->haven_priority = own->haven_priority + 1;
                                raised = true;
                        }
        }
        for (const struct pcm_top_resource *top = p->unit; top; top = top->next)
                if (top->item && !top->merged_into && !top->everywhere && top->haven_priority)
                        pcm_add_group_setting(p, top->item, "priority",
                                              arena_format(&p->im->arena, "%d", top->haven_priority), false);
}

void pcm_convert_load(struct pcm_importer *p, const struct pcm_top_resource *top)
{
        if (p->load_attribute)
                import_set_value(p->im, top->item, "load", "%lld", top->load);
        const struct pcm_top_resource *rival = p->unit;
        while (rival && !(rival->load && rival->placement_warning))
                rival = rival->next;
        if (top->load && rival && !top->placement_warning)
                import_add_remark(
                        p->im, REMARK_CHANGED, top->element->location, nullptr,
                        "utilization of resource %.100s: the resource shares the capacity of the nodes with %.100s, which haven places "
                        "differently; check the placement with 'haven prove', and set 'priority' in the group that matters more",
                        top->id, rival->id);
        if (top->load && (top->promotable || (top->everywhere && top->clone_max < top->node_count)))
                import_add_remark(
                        p->im, REMARK_CHANGED, top->element->location, nullptr,
                        "utilization of resource %.100s: Pacemaker counts each running instance, but haven counts the load %s; "
                        "check the placement with 'haven prove'",
                        top->id,
                        top->promotable ? "only on the promoted node" : "on every node of the group");
}

void pcm_report_ignored_utilization(struct pcm_importer *p, const struct directive *pair, const char *id)
{
        const char *name = element_attribute(pair, "name");
        const struct pcm_top_resource *top = arena_map_get(&p->top_resource_by_id, id);

        if (p->strategy == PCM_STRATEGY_DEFAULT)
                import_add_remark(
                        p->im, REMARK_NOT_IMPORTED, pair->location, nullptr,
                        "utilization attributes: they have no effect in Pacemaker either, because placement-strategy is 'default'; no action is needed");
        else if (!p->load_attribute || strcmp(name, p->load_attribute) != 0 ||
                 (top && (top->merged_into || !top->item)))
                import_add_remark(
                        p->im, REMARK_NOT_IMPORTED, pair->location, nullptr,
                        "utilization of resource %.100s: haven does not count its '%.60s' attribute when it places "
                        "groups. haven supports only one utilization value per group (the setting 'load', at most "
                        "%d); if this attribute matters, adjust the group's 'load' and the nodes' 'capacity'",
                        id, name, LOAD_MAX);
}
