/* Determines which resources of a group are in maintenance, and which recoveries must wait until maintenance
 * ends. */
#include "resource/engine/group/group_internal.h"

#include "base/text.h"

bool group_in_maintenance(const struct resource_group *g)
{
        return g->maintenance.group || g->maintenance.node;
}

void resource_group_mark_maintenance(struct resource_group *g)
{
        uint32_t only = g->maintenance.resource;

        for (size_t i = 0; i < g->count; i++)
                g->resource[i]->maintenance =
                        group_in_maintenance(g) || (only && only == text_hash(g->resource[i]->config.name));
}

bool resource_group_set_maintenance(struct resource_group *g, struct engine_maintenance now)
{
        struct engine_maintenance was = g->maintenance;

        if (was.group == now.group && was.node == now.node && was.resource == now.resource)
                return false;
        g->maintenance = now;
        resource_group_mark_maintenance(g);
        if (group_in_maintenance(g))
                resource_group_clear_ran_here_flags(g);
        else if (was.group || was.node || was.resource)
                resource_group_end_maintenance(g);
        return true;
}

/* Besides maintenance of the whole group, maintenance of a single resource can defer a recovery in two ways.
 * First, the recovery restarts all resources from index `from` on, so it must wait if one of those is in
 * maintenance. Second, it must wait while an earlier resource is in maintenance and not running, because the
 * later resources cannot work without that one. */
bool group_maintenance_defers_recovery(const struct resource_group *g, size_t from)
{
        for (size_t i = 0; g->maintenance.resource && i < g->count; i++)
                if (g->resource[i]->maintenance &&
                    (i >= from || (g->resource[i]->state != RESOURCE_STARTED &&
                                   !config_resource_is_independent(&g->resource[i]->config))))
                        return true;
        return group_in_maintenance(g);
}

/* Maintenance forbids a reload that changes the group's resources only if the group is active on this node,
 * because otherwise the reload starts and stops nothing here. A group also counts as active if it has a
 * database, mirror or promotable agent, because these keep a replica running on every node. */
bool group_maintenance_blocks_reload(const struct resource_group *g)
{
        bool active = g->state != GROUP_IDLE;

        for (size_t i = 0; i < g->count; i++) {
                const struct resource *r = g->resource[i];
                active |= r->ops->set_replication || r->ops->set_owner;
        }
        return active && group_maintenance_blocks_restart(g);
}
