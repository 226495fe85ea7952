/* Validates the heartbeat links: node addresses, multicast groups and serial lines. Called by
 * config_validate(). */
#include "config/validate/validate.h"

#include <string.h>

const char *config_host_address_error(const struct ip *ip)
{
        static const uint8_t zero[16];
        const uint8_t *b = ip->bytes;

        if (memcmp(b, zero, ip_size(ip)) == 0)
                return "is the unspecified address; use the address of a host";
        if (ip_is_loopback(ip))
                return "is a loopback address, which other hosts cannot reach; use the address of a network interface";
        if (ip->family == AF_INET) {
                if (b[0] == 0)
                        return "is in the reserved range 0.0.0.0/8; use the address of a host";
                if (b[0] >= 240)
                        return "is a broadcast or reserved address; use the address of a host";
                if (b[0] >= 224)
                        return "is a multicast address; use the address of a host";
                return nullptr;
        }
        if (memcmp(b, zero, 10) == 0 && b[10] == 0xff && b[11] == 0xff)
                return "is an IPv4-mapped IPv6 address; write it as an IPv4 address";
        if (b[0] == 0xff)
                return "is a multicast address; use the address of a host";
        if (ip_is_link_local(ip))
                return "is link-local and therefore ambiguous without an interface name; use a global or "
                       "unique local address";
        return nullptr;
}

/* Addresses. A node has three address lists: `address`, `multicast` and `broadcast`. In each list, the i-th
 * entries of all nodes form one heartbeat link. */

struct node_address_list {
        const char *setting;
        size_t count;
        const struct ip *ip;
};

enum { ADDRESS_LIST_COUNT = 3 };

static struct node_address_list get_address_list(const struct config_node *n, int which)
{
        return which == 0   ? (struct node_address_list){"address", n->address_count, n->address}
               : which == 1 ? (struct node_address_list){"multicast", n->multicast_count, n->multicast}
                            : (struct node_address_list){"broadcast", n->broadcast_count, n->broadcast};
}

/* Returns true if entry `i` is a link-local IPv6 address in a position where such an address is allowed: in
 * the `address` list, but not first. Only the heartbeat code can determine the interface of a link-local
 * address. All other traffic between nodes uses each node's first address. */
static bool is_allowed_link_local(const struct node_address_list *l, size_t i)
{
        return strcmp(l->setting, "address") == 0 && i > 0 && l->ip[i].family == AF_INET6 &&
               ip_is_link_local(&l->ip[i]);
}

static void validate_node_addresses(struct config_tree *t, const struct config *c, size_t node, int which)
{
        const struct config_node *n = &c->node[node];
        struct node_address_list ours = get_address_list(n, which);
        char text[IP_TEXT_SIZE];

        for (size_t i = 0; i < ours.count; i++) {
                const char *why =
                        is_allowed_link_local(&ours, i) ? nullptr : config_host_address_error(&ours.ip[i]);
                ip_format(&ours.ip[i], text);
                if (why)
                        config_error(t, n->place, "node %s: %s %s %s", n->name, ours.setting, text, why);
                for (size_t m = 0; m < node; m++) {
                        struct node_address_list theirs = get_address_list(&c->node[m], which);
                        for (size_t k = 0; k < theirs.count; k++)
                                if (ip_equal(&ours.ip[i], &theirs.ip[k]))
                                        config_error(
                                                t, n->place,
                                                "node %s: %s %s is already used by node %s; give each node its own address",
                                                n->name, ours.setting, text, c->node[m].name);
                }
        }
}

/* Verifies that a node's addresses match those of the first node in number, address family and broadcast
 * subnet. */
static void match_addresses_with_first_node(struct config_tree *t, const struct config *c, size_t node,
                                            int which)
{
        const struct config_node *n = &c->node[node], *first = &c->node[0];
        struct node_address_list ours = get_address_list(n, which), theirs = get_address_list(first, which);
        char text[IP_TEXT_SIZE], other[IP_TEXT_SIZE];

        if (ours.count == 0 || theirs.count == 0)
                return;
        if (ours.count != theirs.count) {
                config_error(
                        t, n->place,
                        "node %s has %zu %s%s, but node %s has %zu; every node must list the same number "
                        "of addresses, one for each heartbeat link",
                        n->name, ours.count, ours.setting,
                        which == 0 ? (ours.count == 1 ? "" : "es")
                                   : (ours.count == 1 ? " address" : " addresses"),
                        first->name, theirs.count);
                return;
        }
        for (size_t i = 0; i < ours.count; i++)
                if (ours.ip[i].family != theirs.ip[i].family)
                        config_error(
                                t, n->place,
                                "node %s: %s number %zu is %s, but the corresponding address of node %s is "
                                "%s; the two addresses form one heartbeat link, so both must be IPv4 or both "
                                "IPv6",
                                n->name, ours.setting, i + 1, ip_format(&ours.ip[i], text), first->name,
                                ip_format(&theirs.ip[i], other));
                else if (which == 2 && (n->broadcast_bits[i] != first->broadcast_bits[i] ||
                                        !ip_same_network(&ours.ip[i], &theirs.ip[i], n->broadcast_bits[i])))
                        config_error(
                                t, n->place,
                                "node %s: entry %zu of 'broadcast' is %s/%u, but the corresponding entry of "
                                "node %s is %s/%u; the two addresses form one heartbeat link, so both must "
                                "be in the same subnet",
                                n->name, i + 1, ip_format(&ours.ip[i], text), n->broadcast_bits[i],
                                first->name, ip_format(&theirs.ip[i], other), first->broadcast_bits[i]);
}

/* Multicast. */

/* Returns the reason why `ip` is not a usable multicast group, or NULL. See RFC 5771 and RFC 4291, section
 * 2.7. */
static const char *multicast_group_error(const struct ip *ip)
{
        const uint8_t *b = ip->bytes;

        if (ip->family == AF_INET && (b[0] < 224 || b[0] >= 240))
                return "is not a multicast address; use an address in 239.0.0.0/8, such as 239.255.6.94";
        if (ip->family == AF_INET && b[0] == 224 && b[1] == 0 && b[2] == 0)
                return "is reserved for local network protocols; use an address in 239.0.0.0/8, such as "
                       "239.255.6.94";
        if (ip->family == AF_INET6 && b[0] != 0xff)
                return "is not a multicast address; use an address in ff12::/16, such as ff12::694";
        if (ip->family == AF_INET6 && (b[1] & 0x0f) < 2)
                return "has a scope that does not reach other hosts; use an address in ff12::/16, such as "
                       "ff12::694";
        return nullptr;
}

static void validate_multicast_groups(struct config_tree *t, const struct config *c)
{
        const struct ip *g = c->multicast_group;
        const struct config_entry *cluster = config_entry_find(t->root, "cluster");
        const struct config_entry *word = cluster ? config_entry_find(cluster, "multicast-group") : nullptr;
        char text[IP_TEXT_SIZE];

        if (!word)
                return;
        for (size_t i = 0; i < c->multicast_group_count; i++)
                if (multicast_group_error(&g[i]))
                        config_error(t, word->place, "multicast-group: %s %s", ip_format(&g[i], text),
                                     multicast_group_error(&g[i]));
        if (c->multicast_group_count == 2 && g[0].family == g[1].family)
                config_error(
                        t, word->place,
                        "multicast-group: both multicast addresses have the same IP version; specify at most "
                        "one for IPv4 and one for IPv6");
}

/* Serial lines. */

static const struct config_serial *find_serial_peer(const struct config *c, size_t node, size_t line)
{
        const struct config_serial *s = &c->node[node].serial[line];
        const struct config_node *other = &c->node[s->peer];
        size_t before = 0;

        for (size_t k = 0; k < line; k++)
                before += c->node[node].serial[k].peer == s->peer;
        for (size_t k = 0; k < other->serial_count; k++)
                if (other->serial[k].peer == (int)node && before-- == 0)
                        return &other->serial[k];
        return nullptr;
}

/* Requires that two heartbeats fit into the failure timeout. Otherwise a single lost heartbeat would count as
 * a node failure. */
static void validate_baud_rate(struct config_tree *t, const struct config *c, size_t node,
                               const struct config_serial *s)
{
        span takes = config_serial_heartbeat_time(c, s->baud);
        char text[SPAN_TEXT_SIZE], dead[SPAN_TEXT_SIZE];

        if (2 * takes.us > c->dead.us)
                config_error(
                        t, c->node[node].place,
                        "node %s: serial %s is too slow: at %d baud, sending a heartbeat takes %s, and two "
                        "heartbeats must fit into the failure timeout (dead = %s); increase the baud rate or "
                        "'dead'",
                        c->node[node].name, s->device, s->baud,
                        span_format(span_us(takes.us / 1000 * 1000), text), span_format(c->dead, dead));
}

static void validate_serial_line(struct config_tree *t, const struct config *c, size_t node, size_t line)
{
        const struct config_node *n = &c->node[node];
        const struct config_serial *s = &n->serial[line];

        if (s->peer_name[0] && s->peer < 0) {
                config_error(
                        t, n->place,
                        "node %s: serial %s: '%s' is not a node of this cluster; name the node at the other end of the cable",
                        n->name, s->device, s->peer_name);
        } else if (s->peer == (int)node) {
                config_error(t, n->place,
                             "node %s: serial %s connects the node to itself; specify the node at the other "
                             "end of the cable",
                             n->name, s->device);
        } else if (s->peer < 0) {
                config_error(t, n->place,
                             c->node_count == 2
                                     ? "node %s: serial %s has no peer, because the other node has no serial "
                                       "setting; add a 'serial' setting to that node"
                                     : "node %s: serial %s: cannot determine the node at the other end of "
                                       "the cable; add its name to the setting, as in \"%s %d NODE\"",
                             n->name, s->device, s->device, s->baud);
        } else {
                const struct config_serial *other = find_serial_peer(c, node, line);
                if (!other)
                        config_error(t, n->place,
                                     "node %s: serial %s connects to node %s, which has no matching serial "
                                     "line; add a 'serial' setting for this cable to that node",
                                     n->name, s->device, c->node[s->peer].name);
                else if (other->baud != s->baud && s->peer < (int)node)
                        config_error(t, n->place,
                                     "node %s: serial %s uses %d baud, but its peer %s on node %s uses %d "
                                     "baud; both ends must use the same speed",
                                     n->name, s->device, s->baud, other->device, c->node[s->peer].name,
                                     other->baud);
                validate_baud_rate(t, c, node, s);
        }
}

/* Validation across all links: their number, and that each pair of nodes shares one. */

static bool nodes_share_link(const struct config *c, size_t a, size_t b)
{
        for (size_t l = 0; l < c->link_count; l++)
                if (config_link_is_shared(c, (int)l, (int)a, (int)b))
                        return true;
        return false;
}

static bool has_no_links(const struct config_node *n)
{
        return n->address_count + n->multicast_count + n->broadcast_count + n->serial_count == 0;
}

static void validate_connectivity(struct config_tree *t, const struct config *c)
{
        for (size_t n = 0; n < c->node_count; n++)
                for (size_t m = 0; m < n && !has_no_links(&c->node[n]); m++)
                        if (!has_no_links(&c->node[m]) && !nodes_share_link(c, n, m))
                                config_error(
                                        t, c->node[n].place,
                                        "nodes %s and %s have no heartbeat link in common; give both nodes "
                                        "the same type of link: 'address', 'multicast', 'broadcast' or "
                                        "'serial'",
                                        c->node[m].name, c->node[n].name);
}

void config_validate_links(struct config_tree *t, const struct config *c)
{
        size_t before = t->error_count;
        struct config copy = *c;

        for (size_t n = 0; n < c->node_count; n++) {
                for (int which = 0; which < ADDRESS_LIST_COUNT; which++) {
                        validate_node_addresses(t, c, n, which);
                        if (n > 0)
                                match_addresses_with_first_node(t, c, n, which);
                }
                for (size_t k = 0; k < c->node[n].serial_count; k++)
                        validate_serial_line(t, c, n, k);
        }
        validate_multicast_groups(t, c);
        size_t wanted = config_build_links(&copy);
        if (wanted > LINKS_MAX)
                config_error(t, c->node[0].place,
                             "the nodes have %zu heartbeat links, but the maximum is %d; remove some of them",
                             wanted, LINKS_MAX);
        else if (t->error_count == before)
                validate_connectivity(t, c);
}
