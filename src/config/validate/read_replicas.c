/* Verifies that `reads` names a replicated database with a replica on each of the group's nodes. Called by
 * judge_company(). */
#include "config/validate/read_replicas.h"

#include "config/validate/constraints.h"

#include <string.h>

/* Returns the database group that `reads` names. Reports an error and returns NULL if there is no suitable
 * group. */
static const struct config_group *find_read(struct tree *t, const struct config *c,
                                            const struct config_group *group)
{
        char *names[] = {(char *)group->reads, NULL};
        int o = config_find_group(c, group->reads);

        judge_names(t, c, group, "reads", names);
        if (o < 0)
                return NULL;
        if (!config_copy(&c->group[o])) {
                tree_mistake(
                        t, judge_place(t, group, "reads"),
                        "group %s: reads = %s names a group that has no replicated database; 'reads' must "
                        "name a group that has a postgresql or mariadb resource",
                        group->name, group->reads);
                return NULL;
        }
        if (config_copy(&c->group[o])->kind == RESOURCE_DRBD) {
                tree_mistake(t, judge_place(t, group, "reads"),
                             "group %s: reads = %s requires a readable database replica, but the replica of "
                             "drbd %s is not readable; remove the 'reads' setting",
                             group->name, group->reads, config_copy(&c->group[o])->name);
                return NULL;
        }
        return &c->group[o];
}

void judge_reading(struct tree *t, const struct config *c, const struct cluster_settings *s, uint8_t g)
{
        const struct config_group *group = &c->group[g], *read;
        struct config_place place = judge_place(t, group, "reads");

        if (!group->reads[0]) {
                if (judge_place(t, group, "lag").line != group->place.line)
                        tree_mistake(
                                t, judge_place(t, group, "lag"),
                                "group %s: 'lag' (the maximum replication lag) applies only to a group that "
                                "reads from a database replica; add the 'reads' setting or remove 'lag'",
                                group->name);
                return;
        }
        read = find_read(t, c, group);
        if (!read)
                return;
        for (size_t i = 0; i < group->node_count; i++)
                if (!memchr(read->node, group->node[i], read->node_count))
                        tree_mistake(
                                t, place,
                                "group %s: reads = %s names a group that has no replica on %s; remove that node "
                                "from the 'nodes' setting of this group",
                                group->name, read->name, c->node[group->node[i]].name);
        if (group->everywhere)
                tree_mistake(
                        t, place,
                        "group %s: the 'reads' setting cannot be combined with everywhere = yes, which runs "
                        "the group even where no replica is readable; remove one of the two settings",
                        group->name);
        if (read == group || s->group[g].with >> (read - c->group) & 1)
                tree_mistake(
                        t, place,
                        "group %s: reads = %s places the group on a node with a replica, but a 'with' constraint places it on the node of the primary; remove either the 'reads' or the 'with' setting",
                        group->name, read->name);
}
