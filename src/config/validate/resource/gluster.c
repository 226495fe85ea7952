/* Validates the nodes, name and paths of each GlusterFS volume. Called by config_validate(). */

#include "config/validate/validate.h"

#include <string.h>

/* With two replicas, no majority can decide which one is correct after a partition. */
#define REQUIRED_REPLICAS 3

static void reject_shared_path(struct config_tree *t, const struct config_resource *o,
                               const struct config_resource *r, const char *word, const char *other_value,
                               const char *own)
{
        if (own[0] && strcmp(own, other_value) == 0)
                config_error(t, r->place,
                             "gluster %s: %s %s is already used by gluster %s; choose a different directory",
                             r->name, word, own, o->name);
}

/* Reports conflicts of `r` with the earlier resource `o`. A node belongs to only one storage pool, in which
 * volume names must be unique. */
static void report_volume_conflict(struct config_tree *t, const struct config_group *og,
                                   const struct config_resource *o, const struct config_group *g,
                                   const struct config_resource *r)
{
        if (og != g && strcmp(o->name, r->name) == 0)
                config_error(t, r->place, "gluster %s is already defined in group %s; rename one of them",
                             r->name, og->name);
        if (!config_groups_share_node(og, g))
                return;
        reject_shared_path(t, o, r, "mount", o->gluster.mount_point, r->gluster.mount_point);
        reject_shared_path(t, o, r, "brick", o->gluster.brick, r->gluster.brick);
}

static void validate_volume(struct config_tree *t, const struct config *c, const struct config_group *g,
                            const struct config_resource *r)
{
        if (!g->everywhere)
                config_error(t, r->place,
                             "gluster %s must be mounted on all nodes at once, but group %s runs on one node "
                             "at a time; set everywhere = yes in the group, and move any virtual IPs to a "
                             "separate group",
                             r->name, g->name);
        if (g->node_count < REQUIRED_REPLICAS)
                config_error(t, r->place,
                             "gluster %s: three nodes are required to prevent split brain, but group %s has "
                             "%zu; add a node, or use a 'mirror' resource instead",
                             r->name, g->name, g->node_count);
        if (strchr(r->name, '.'))
                config_error(
                        t, r->place,
                        "gluster %s: a GlusterFS volume name cannot contain '.'; choose a different name",
                        r->name);
        if (strpbrk(r->gluster.brick, " ,:") || strpbrk(r->gluster.mount_point, " ,:"))
                config_error(t, r->place,
                             "gluster %s: the mount and brick paths cannot contain spaces, commas or colons; "
                             "choose different paths",
                             r->name);
        for (size_t i = 0; i < g->node_count; i++) {
                const struct ip *ip = config_node_ip(&c->node[g->node[i]]);
                if (!ip || ip->family != AF_INET)
                        config_error(
                                t, r->place,
                                "gluster %s: the first address of node %s must be IPv4, because the other GlusterFS servers connect to it over IPv4; list an IPv4 address first in the node's 'address' setting",
                                r->name, c->node[g->node[i]].name);
        }
        config_validate_against_earlier(t, c, g, r, report_volume_conflict);
}

void config_validate_gluster(struct config_tree *t, const struct config *c)
{
        config_validate_each(t, c, RESOURCE_GLUSTER, validate_volume);
}
