/* Validates the devices, nodes and replication link of each DRBD resource, and its conflicts with other
 * resources. Called by config_validate(). */

#include "config/validate/validate.h"

#include <stdio.h>
#include <string.h>

#define DRBD_NODE_COUNT 2 /* DRBD 8.4 supports two nodes, and haven uses DRBD 9 in the same way. */

static const struct config_resource *find_drbd_resource(const struct config_group *g)
{
        const struct config_resource *copy = config_replicated_resource(g);

        return copy && copy->kind == RESOURCE_DRBD ? copy : NULL;
}

static void validate_drbd_settings(struct config_tree *t, const struct config_resource *r)
{
        unsigned minor;
        char end;

        if (sscanf(r->drbd.device, "/dev/drbd%7u%c", &minor, &end) != 1 || minor >= 1U << 20)
                config_error(
                        t, r->place,
                        "drbd %s: device '%s' is not a DRBD device; use /dev/drbdN, for example /dev/drbd0",
                        r->name, r->drbd.device);
        if (strncmp(r->drbd.disk, "/dev/drbd", 9) == 0)
                config_error(
                        t, r->place,
                        "drbd %s: 'disk' must be the backing partition or volume of %s, such as /dev/sdb1, and not a DRBD device",
                        r->name, r->drbd.device);
        if (strcmp(r->name, "all") == 0)
                config_error(t, r->place,
                             "drbd all: the DRBD tools reserve the name 'all'; choose a different name");
}

static void validate_nodes(struct config_tree *t, const struct config *c, const struct config_group *g,
                           const struct config_resource *r)
{
        if (g->node_count == 1)
                config_error(t, r->place,
                             "drbd %s: DRBD requires two nodes, but group %s has only one; add a second "
                             "node, or mount %s directly",
                             r->name, g->name, r->drbd.disk);
        if (g->node_count > DRBD_NODE_COUNT)
                config_error(
                        t, r->place,
                        "drbd %s: group %s has %zu nodes, but haven supports DRBD only between two nodes; "
                        "remove %s from the group's 'nodes' setting",
                        r->name, g->name, g->node_count, c->node[g->node[DRBD_NODE_COUNT]].name);
        for (size_t i = 0; i < g->node_count; i++) {
                const struct config_node *n = &c->node[g->node[i]];
                if (r->drbd.link > 1 && (size_t)r->drbd.link > n->address_count)
                        config_error(
                                t, r->place,
                                "drbd %s: link = %d, but the address list of node %s has only %zu address%s; "
                                "choose a lower link number or add an address to the node",
                                r->name, r->drbd.link, n->name, n->address_count,
                                n->address_count == 1 ? "" : "es");
                else if (r->drbd.link > 1 && n->address[r->drbd.link - 1].family == AF_INET6 &&
                         ip_is_link_local(&n->address[r->drbd.link - 1]))
                        config_error(
                                t, r->place,
                                "drbd %s: link = %d selects a link-local address of node %s, which DRBD cannot "
                                "use; set 'link' to the position of another address in the node's 'address' list",
                                r->name, r->drbd.link, n->name);
        }
}

/* Verifies that file system `o` uses DRBD resource `r` correctly. Only the DRBD device may be mounted, and
 * only in its own group. */
static void validate_filesystem(struct config_tree *t, const struct config_group *g,
                                const struct config_resource *r, const struct config_group *og,
                                const struct config_resource *o)
{
        if (!o->filesystem.device[0])
                return;
        if (strcmp(o->filesystem.device, r->drbd.disk) == 0 && config_groups_share_node(g, og))
                config_error(t, o->place,
                             "filesystem %s: %s is the backing disk of drbd %s, so writes to it would not be "
                             "replicated; use device = %s",
                             o->name, o->filesystem.device, r->name, r->drbd.device);
        else if (g != og && strcmp(o->filesystem.device, r->drbd.device) == 0 &&
                 config_groups_share_node(g, og))
                config_error(t, o->place,
                             "filesystem %s: %s is writable only on the primary of drbd %s; move the "
                             "filesystem to group %s",
                             o->name, o->filesystem.device, r->name, g->name);
        else if (g == og && strcmp(o->filesystem.device, r->drbd.device) != 0)
                config_error(t, o->place,
                             "filesystem %s: %s is not the device of drbd %s in the same group; use device = "
                             "%s, or move the filesystem to a separate group",
                             o->name, o->filesystem.device, r->name, r->drbd.device);
        else if (g == og && o->filesystem.guard != DISK_GUARD_CLUSTER)
                config_error(t, o->place,
                             "filesystem %s: the 'guard' setting applies only to shared disks, but drbd %s "
                             "uses a separate disk on each node; remove 'guard'",
                             o->name, r->name);
}

static void report_drbd_conflict(struct config_tree *t, const struct config_group *g,
                                 const struct config_resource *r, const struct config_group *og,
                                 const struct config_resource *o)
{
        char place[LOCATION_TEXT_SIZE];

        if (!config_groups_share_node(g, og))
                return;
        config_format_location(t, r->place.file, o->place, place);
        if (strcmp(r->name, o->name) == 0)
                config_error(t, r->place,
                             "drbd %s is already defined in group %s on %s; DRBD resource names must be "
                             "unique, so rename one of them",
                             r->name, og->name, place);
        if (r->drbd.disk[0] && strcmp(r->drbd.disk, o->drbd.disk) == 0)
                config_error(t, r->place,
                             "drbd %s: disk %s is already used by drbd %s on %s; choose a different disk",
                             r->name, r->drbd.disk, o->name, place);
}

static void validate_drbd_resource(struct config_tree *t, const struct config *c, size_t group,
                                   const struct config_resource *r)
{
        const struct config_group *g = &c->group[group];

        validate_drbd_settings(t, r);
        validate_nodes(t, c, g, r);
        for (size_t i = 0; i < c->group_count; i++) {
                const struct config_group *og = &c->group[i];
                for (size_t o = 0; o < og->resource_count; o++)
                        if (og->resource[o].kind == RESOURCE_FILESYSTEM)
                                validate_filesystem(t, g, r, og, &og->resource[o]);
                if (i < group && find_drbd_resource(og))
                        report_drbd_conflict(t, g, r, og, find_drbd_resource(og));
        }
}

void config_validate_drbd(struct config_tree *t, const struct config *c)
{
        for (size_t g = 0; g < c->group_count; g++) {
                const struct config_resource *r = find_drbd_resource(&c->group[g]);
                if (r)
                        validate_drbd_resource(t, c, g, r);
        }
}
