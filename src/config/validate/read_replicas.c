/* Verifies that `reads` names a replicated database with a replica on each of the group's nodes. Called by
 * config_validate_constraints(). */
#include "config/validate/read_replicas.h"

#include "config/validate/constraints.h"

#include <string.h>

/* Returns the database group that `reads` names. Reports an error and returns NULL if there is no suitable
 * group. */
static const struct config_group *find_database_group(struct config_tree *t, const struct config *c,
                                                      const struct config_group *group)
{
        char *names[] = {(char *)group->reads, NULL};
        int o = config_find_group(c, group->reads);

        config_validate_group_names(t, c, group, "reads", names);
        if (o < 0)
                return NULL;
        if (!config_replicated_resource(&c->group[o])) {
                config_error(
                        t, config_setting_location(t, group, "reads"),
                        "group %s: reads = %s names a group that has no replicated database; 'reads' must "
                        "name a group that has a postgresql, mariadb or mysql resource",
                        group->name, group->reads);
                return NULL;
        }
        if (config_replicated_resource(&c->group[o])->kind == RESOURCE_DRBD) {
                config_error(t, config_setting_location(t, group, "reads"),
                             "group %s: reads = %s requires a readable database replica, but the replica of "
                             "drbd %s is not readable; remove the 'reads' setting",
                             group->name, group->reads, config_replicated_resource(&c->group[o])->name);
                return NULL;
        }
        return &c->group[o];
}

void config_validate_read_replicas(struct config_tree *t, const struct config *c,
                                   const struct cluster_settings *s, uint8_t g)
{
        const struct config_group *group = &c->group[g], *read;
        struct config_location place = config_setting_location(t, group, "reads");

        if (!group->reads[0]) {
                if (config_setting_location(t, group, "lag").line != group->place.line)
                        config_error(
                                t, config_setting_location(t, group, "lag"),
                                "group %s: 'lag' (the maximum replication lag) applies only to a group that "
                                "reads from a database replica; add the 'reads' setting or remove 'lag'",
                                group->name);
                return;
        }
        read = find_database_group(t, c, group);
        if (!read)
                return;
        for (size_t i = 0; i < group->node_count; i++)
                if (!memchr(read->node, group->node[i], read->node_count))
                        config_error(
                                t, place,
                                "group %s: reads = %s names a group that has no replica on %s; remove that node "
                                "from the 'nodes' setting of this group",
                                group->name, read->name, c->node[group->node[i]].name);
        if (group->everywhere)
                config_error(
                        t, place,
                        "group %s: the 'reads' setting cannot be combined with everywhere = yes, which runs "
                        "the group even where no replica is readable; remove one of the two settings",
                        group->name);
        if (read == group || s->group[g].with >> (read - c->group) & 1)
                config_error(
                        t, place,
                        "group %s: reads = %s places the group on a node with a replica, but a 'with' constraint places it on the node of the primary; remove either the 'reads' or the 'with' setting",
                        group->name, read->name);
}
