/* Validates how addresses are announced. */
#include "config/resource_type.h"

#include "config/resource/mac.h"
#include "config/validate/validate.h"

#include <string.h>

/* --- The link layer --- */

/* Validates the broadcast address, the periodic announcements and the routing table of each virtual IP.
 * Called by config_validate(). */

static bool is_node_address(const struct config *c, const struct ip *ip)
{
        for (size_t n = 0; n < c->node_count; n++)
                for (size_t i = 0; i < c->node[n].address_count; i++)
                        if (ip_equal(&c->node[n].address[i], ip))
                                return true;
        return false;
}

/* Returns true if `ip` belongs to a node or a resource. If such an address were the broadcast address, the
 * kernel would broadcast the traffic for that host. */
static bool is_cluster_address(const struct config *c, const struct ip *ip)
{
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (ip_equal(config_resource_ip(&c->group[g].resource[i]), ip))
                                return true;
        return is_node_address(c, ip);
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
static void reject_shared_rule_table(struct config_tree *t, const struct config_group *og,
                                     const struct config_resource *o, const struct config_group *g,
                                     const struct config_resource *r)
{
        if (o->address.rule_count > 0 && o->address.table == r->address.table &&
            o->address.ip.family == r->address.ip.family && config_groups_share_node(g, og))
                config_error(t, r->place,
                             "address %s: address %s also has rules for table %d; move the "
                             "rules to one of the two addresses, or use two tables",
                             r->name, o->name, r->address.table);
}

void config_validate_vip_link_layer(struct config_tree *t, const struct config *c,
                                    const struct config_group *g, const struct config_resource *r)
{
        validate_broadcast(t, c, r);
        validate_announcements(t, r);
        if (r->address.rule_count > 0 && r->address.table)
                config_validate_against_earlier(t, c, g, r, reject_shared_rule_table);
}

/* --- BGP --- */

/* Validates `anycast` resources, and the `bgp` settings of virtual IPs. Called by config_validate(). */

/* Returns the name of a setting of the virtual IP that works only on a LAN interface and not on the loopback
 * interface, or NULL. */
static const char *find_lan_only_setting(const struct config_resource *r)
{
        return r->address.verify_count               ? "verify"
               : r->address.route_count              ? "route"
               : config_has_virtual_mac(r)           ? "mac"
               : r->address.table                    ? "table"
               : r->address.broadcast.family         ? "broadcast"
               : r->address.announce_interval.us > 0 ? "announce-interval"
                                                     : nullptr;
}

static void validate_virtual_ip(struct config_tree *t, const struct config_resource *r)
{
        if (!r->address.bgp.daemon) {
                if (r->address.bgp.socket[0] || r->address.bgp.sessions[0])
                        config_error(t, r->place, "address %s: '%s' requires bgp = bird or bgp = frr",
                                     r->name, r->address.bgp.socket[0] ? "bgp-socket" : "bgp-sessions");
                return;
        }
        if (r->address.prefix != 8 * ip_size(&r->address.ip))
                config_error(
                        t, r->place,
                        "address %s: BGP announces the virtual IP as a route to one host; use the prefix "
                        "length /%zu",
                        r->name, 8 * ip_size(&r->address.ip));
        if (strcmp(r->address.device, "lo") != 0)
                config_error(t, r->place,
                             "address %s: a virtual IP with 'bgp' is added to the loopback interface; remove "
                             "the 'device' setting",
                             r->name);
        if (find_lan_only_setting(r))
                config_error(t, r->place,
                             "address %s: '%s' does not apply to a virtual IP with 'bgp', which is on the "
                             "loopback interface; remove the setting",
                             r->name, find_lan_only_setting(r));
}

/* Returns a group in which another resource manages the same IP address as the anycast resource `r` of group
 * `g`, or NULL. */
static const struct config_group *find_conflicting_group(const struct config *c, const struct config_group *g,
                                                         const struct config_resource *r)
{
        for (const struct config_group *og = c->group; og < c->group + c->group_count; og++)
                for (const struct config_resource *o = og->resource; o < og->resource + og->resource_count;
                     o++) {
                        bool local = o->kind == RESOURCE_ANYCAST || o->kind == RESOURCE_REALSERVER;
                        if (o != r && ip_equal(config_resource_ip(o), &r->anycast.ip) &&
                            (o->kind == RESOURCE_ADDRESS || (local && config_groups_share_node(g, og))))
                                return og;
                }
        return nullptr;
}

static void validate_anycast(struct config_tree *t, const struct config *c, const struct config_group *g,
                             const struct config_resource *r)
{
        const struct config_group *other = find_conflicting_group(c, g, r);
        const char *unusable = config_host_address_error(&r->anycast.ip);

        if (unusable)
                config_error(t, r->place, "anycast %s %s", r->name, unusable);
        if (!g->everywhere)
                config_error(
                        t, r->place,
                        "anycast %s: an anycast address is active on several nodes at once; set everywhere "
                        "= yes in group %s, or use an 'address' resource for a virtual IP on one node",
                        r->name, g->name);
        if (is_node_address(c, &r->anycast.ip))
                config_error(t, r->place, "anycast %s is the address of a node; use an address of its own",
                             r->name);
        if (other)
                config_error(
                        t, r->place,
                        "anycast %s: another resource in group %s manages the same address; remove one of "
                        "the two definitions",
                        r->name, other->name);
}

void config_validate_bgp(struct config_tree *t, const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count;
                     r++) {
                        if (!config_resource_ip(r)->family)
                                continue;
                        if (config_resource_bgp(r)->daemon && ip_is_link_local(config_resource_ip(r)))
                                config_error(t, r->place,
                                             "%s %s is link-local, so routers do not forward packets to it; "
                                             "use a routable address",
                                             config_resource_type_name(r->kind), r->name);
                        if (r->kind == RESOURCE_ADDRESS)
                                validate_virtual_ip(t, r);
                        else if (r->kind == RESOURCE_ANYCAST)
                                validate_anycast(t, c, g, r);
                }
}
