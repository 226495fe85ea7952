/* Validates the broadcast address, the periodic announcements and the routing table of each virtual IP.
 * Called by config_validate(). */

#include "config/resource_type.h"
#include "config/validate/validate.h"

#include <string.h>

/* Returns true if `ip` belongs to a node or a resource. If such an address were the broadcast address, the
 * kernel would broadcast the traffic for that host. */
static bool is_cluster_address(const struct config *c, const struct ip *ip)
{
        for (size_t n = 0; n < c->node_count; n++)
                for (size_t i = 0; i < c->node[n].address_count; i++)
                        if (ip_equal(&c->node[n].address[i], ip))
                                return true;
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (ip_equal(config_resource_ip(&c->group[g].resource[i]), ip))
                                return true;
        return false;
}

static void validate_broadcast(struct config_tree *t, const struct config *c, const struct config_resource *r)
{
        char text[IP_TEXT_SIZE];

        if (!r->address.broadcast.family)
                return;
        if (r->address.ip.family != AF_INET || r->address.broadcast.family != AF_INET)
                config_error(t, r->place,
                             "address %s: IPv6 has no broadcast addresses; remove the 'broadcast' setting",
                             r->name);
        else if (is_cluster_address(c, &r->address.broadcast))
                config_error(t, r->place,
                             "address %s: the broadcast address %s is the address of a node or a virtual IP; "
                             "use the broadcast address of the subnet",
                             r->name, ip_format(&r->address.broadcast, text));
}

static void validate_announcements(struct config_tree *t, const struct config_resource *r)
{
        if (r->address.announce_interval.us > 0 && r->address.announce_interval.us < span_s(1).us)
                config_error(
                        t, r->place,
                        "address %s: 'announce-interval' is too short; use at least 1s, or 0s to disable "
                        "periodic announcements",
                        r->name);
        if (r->address.announce_repeat > 1 && r->address.announce_interval.us == 0)
                config_error(t, r->place,
                             "address %s: 'announce-repeat' applies only to periodic announcements; set "
                             "'announce-interval' too",
                             r->name);
}

/* An address's rules are removed by their table, which would also remove those of another address. */
static void validate_table_of_rules(struct config_tree *t, const struct config *c,
                                    const struct config_group *g, const struct config_resource *r)
{
        for (const struct config_group *og = c->group; og <= g; og++)
                for (const struct config_resource *o = og->resource;
                     o < og->resource + og->resource_count && o != r; o++)
                        if (config_as_address(o)->rule_count > 0 && o->address.table == r->address.table &&
                            o->address.ip.family == r->address.ip.family && config_groups_share_node(g, og))
                                config_error(t, r->place,
                                             "address %s: address %s also has rules for table %d; move the "
                                             "rules to one of the two addresses, or use two tables",
                                             r->name, o->name, r->address.table);
}

void config_validate_vip_link_layer(struct config_tree *t, const struct config *c)
{
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++) {
                        const struct config_resource *r = &c->group[g].resource[i];
                        if (r->kind != RESOURCE_ADDRESS)
                                continue;
                        validate_broadcast(t, c, r);
                        validate_announcements(t, r);
                        if (r->address.rule_count > 0 && r->address.table)
                                validate_table_of_rules(t, c, &c->group[g], r);
                }
}
