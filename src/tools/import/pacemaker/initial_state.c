/* Imports Pacemaker's stopped and unmanaged resources, and its nodes in standby, as the settings
 * 'initial-state' and 'stopped'. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include <string.h>

static bool is_member_stopped(const struct pcm_importer *p, const struct pcm_member *m)
{
        const char *role = pcm_meta_attribute(p, m, "target-role");

        return (role && strcasecmp(role, "stopped") == 0) ||
               pcm_is_true(pcm_cluster_property(p, "stop-all-resources"));
}

static bool is_unmanaged(const struct pcm_importer *p, const struct pcm_member *m)
{
        const char *managed = pcm_meta_attribute(p, m, "is-managed");

        return pcm_is_false(managed ? managed : pcm_cluster_property(p, "is-managed-default")) ||
               pcm_is_true(pcm_meta_attribute(p, m, "maintenance")) ||
               pcm_is_true(pcm_cluster_property(p, "maintenance-mode"));
}

/* Determines whether Pacemaker keeps the top-level resource `top` stopped or unmanaged. In a resource group, a
 * stopped member also stops all later members. */
static void read_stopped_and_unmanaged(const struct pcm_importer *p, struct pcm_top_resource *top)
{
        bool stopped = false;

        for (const struct pcm_member *m = top->member; m; m = m->next) {
                stopped |= is_member_stopped(p, m);
                if (stopped && element_is_sensor(m->element))
                        import_add_remark(
                                p->im, REMARK_CHANGED, m->element->location, nullptr,
                                "resource %.100s is stopped in Pacemaker, but haven always runs the checks that replace it; "
                                "remove those checks from the node sections if you do not want them",
                                element_attribute(m->element, "id"));
                top->active_members += !stopped;
                top->unmanaged |= is_unmanaged(p, m);
        }
        top->stopped = top->active_members == 0 || top->clone_max == 0;
}

void pcm_read_initial_states(struct pcm_importer *p)
{
        for (int n = 0; n < p->node_count; n++) {
                if (!pcm_is_true(element_parameter(p->node_element[n], "standby")))
                        continue;
                p->standby |= 1U << n;
                import_set_value(p->im, p->node_item[n], "initial-state", "standby");
                import_add_remark(
                        p->im, REMARK_CHANGED, p->node_element[n]->location, nullptr,
                        "node %s is in standby, and has 'initial-state = standby'; 'haven online %s' ends the standby",
                        p->node[n], p->node[n]);
        }
        for (struct pcm_top_resource *top = p->unit; top; top = top->next)
                read_stopped_and_unmanaged(p, top);
}

static bool is_stopped_or_blocked(const struct pcm_top_resource *top)
{
        return top->stopped || top->blocked;
}

/* Marks the top-level resources that cannot start because they are ordered after, or colocated with, a
 * resource that does not start. In haven, `after` makes a group wait for a stopped group, but `with` does
 * not. A resource that is blocked by a colocation is therefore also marked as `blocked_by_colocation`, so
 * that its group can get `initial-state = stopped`. */
void pcm_mark_blocked_dependents(struct pcm_importer *p)
{
        bool changed = true;

        for (int depth = 0; changed && depth < GROUPS_MAX; depth++) {
                changed = false;
                for (struct pcm_top_resource *top = p->unit; top; top = top->next) {
                        bool before = is_stopped_or_blocked(top);
                        for (const struct pcm_constraint_edge *edge = top->prerequisites; edge;
                             edge = edge->next)
                                top->blocked |=
                                        is_stopped_or_blocked(edge->to) && pcm_needs_haven_group(edge->to);
                        for (const struct pcm_constraint_edge *edge = top->with; edge; edge = edge->next)
                                top->blocked_by_colocation |=
                                        is_stopped_or_blocked(edge->to) && pcm_needs_haven_group(edge->to);
                        top->blocked |= top->blocked_by_colocation;
                        changed |= is_stopped_or_blocked(top) != before;
                }
        }
}

static bool depends_on_stopped_group(const struct pcm_top_resource *top)
{
        for (const struct pcm_constraint_edge *edge = top->prerequisites; edge; edge = edge->next)
                if (is_stopped_or_blocked(edge->to) && edge->to->item && edge->to->item != top->item)
                        return true;
        return false;
}

static void convert_stopped_member(struct pcm_importer *p, const struct pcm_top_resource *top,
                                   const struct pcm_member *m)
{
        struct import_item *section = pcm_member_section(top, m);
        const char *id = element_attribute(m->element, "id");

        if (!section)
                return;
        if (!pcm_can_be_independent(p, top, m)) {
                import_add_remark(
                        p->im, REMARK_NOT_IMPORTED, m->element->location, nullptr,
                        "target-role = Stopped of resource %.100s: haven starts the resource with group %s%s, because it manages data; remove "
                        "the resource from the group if it must stay stopped",
                        id, top->item->title, top->unmanaged ? " when the maintenance ends" : "");
                return;
        }
        import_set_value(p->im, section, "stopped", "yes");
        import_add_remark(
                p->im, REMARK_CHANGED, m->element->location, section,
                "target-role = Stopped of %sresource %.100s: the resource has 'stopped = yes'; remove the setting to start it%s",
                is_member_stopped(p, m) ? "" : "a member before ", id,
                top->successors || top->colocated_dependents
                        ? ". Unlike Pacemaker, haven starts the groups that depend on its group"
                        : "");
}

/* Imports the state of members that differ from their group. A stopped member also stops all later ones. */
static void convert_member_states(struct pcm_importer *p, const struct pcm_top_resource *top)
{
        bool stopped = false;

        for (const struct pcm_member *m = top->member; m; m = m->next) {
                stopped |= is_member_stopped(p, m);
                if (top->unmanaged && !is_unmanaged(p, m))
                        import_add_remark(
                                p->im, REMARK_CHANGED, m->element->location, nullptr,
                                "placement of resource %.100s: Pacemaker manages the resource, but another resource of group %s is "
                                "unmanaged, so haven leaves the whole group in maintenance",
                                element_attribute(m->element, "id"), top->item->title);
                if (stopped && (top->unmanaged || !top->stopped))
                        convert_stopped_member(p, top, m);
        }
}

void pcm_convert_initial_state(struct pcm_importer *p, const struct pcm_top_resource *top)
{
        const struct pcm_top_resource *disk =
                top->disk ? arena_map_get(&p->top_resource_by_id,
                                          element_attribute(pcm_disk_element(top->disk), "id"))
                          : top;
        const char *group = top->item->title;

        convert_member_states(p, top);
        for (const struct pcm_constraint_edge *edge = top->stopped ? nullptr : top->with; edge;
             edge = edge->next)
                if (edge->to->blocked && !edge->to->stopped && !edge->to->blocked_by_colocation &&
                    !top->prerequisites)
                        import_add_remark(
                                p->im, REMARK_CHANGED, top->element->location, nullptr,
                                "placement of resource %.100s: the resource must run with %.100s, which waits for a stopped resource. "
                                "Some releases of Pacemaker start the resource anyway, but haven does not",
                                top->id, edge->to->id);
        if (top->promotable && top->blocked && !top->stopped)
                import_add_remark(
                        p->im, REMARK_CHANGED, top->element->location, nullptr,
                        "placement of resource %.100s: the resource needs a stopped resource. Pacemaker might still run its "
                        "unpromoted instances, but haven might run no instance of group %s until that resource has started",
                        top->id, group);
        if (top->unmanaged) {
                pcm_add_group_setting(p, top->item, "initial-state", "maintenance", false);
                import_add_remark(
                        p->im, REMARK_CHANGED, top->element->location, nullptr,
                        "resource %.100s is not managed by Pacemaker, so group %s has 'initial-state = maintenance'; "
                        "'haven maintenance group %s off' makes haven manage it",
                        top->id, group, group);
        } else if (top->stopped || disk->stopped ||
                   (top->blocked_by_colocation && !depends_on_stopped_group(top))) {
                pcm_add_group_setting(p, top->item, "initial-state", "stopped", false);
                import_add_remark(
                        p->im, REMARK_CHANGED, top->element->location, nullptr,
                        "resource %.100s %s, so group %s has 'initial-state = stopped'; 'haven start %s' starts it",
                        top->id,
                        top->stopped && p->opt_in && !top->has_location
                                ? "has no location constraint, which Pacemaker requires with symmetric-cluster = false"
                        : top->stopped ? "is stopped in Pacemaker"
                                       : "must run with a stopped resource",
                        group, group);
        }
}
