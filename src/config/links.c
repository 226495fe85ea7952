/* Derives the heartbeat links from the node sections. All nodes derive the same links in the same order from
 * the same file. */
#include "config/config.h"

#include "base/text.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

/* Appends a link, or returns NULL if the array is full. Increments `*wanted`, the number of links that the
 * configuration defines, in either case. */
static struct config_link *add_link(struct config *c, size_t *wanted, enum link_type kind, size_t number)
{
        if ((*wanted)++ >= LINKS_MAX)
                return nullptr;
        struct config_link *l = &c->link[c->link_count++];
        *l = (struct config_link){.type = kind, .number = (int)number};
        return l;
}

static void connect_link_peers(struct config_link *l, size_t node, size_t other)
{
        if (!l || node == other)
                return;
        l->peers[node] |= 1U << other;
        l->peers[other] |= 1U << node;
}

/* Returns the length of the node's address list for this type of link. */
static size_t count_link_addresses(const struct config_node *n, enum link_type kind)
{
        switch (kind) {
        case LINK_UDP: return n->address_count;
        case LINK_MULTICAST: return n->multicast_count;
        case LINK_BROADCAST: return n->broadcast_count;
        case LINK_SERIAL:
        case LINK_DISK:
        case LINK_TYPE_COUNT: break;
        }
        assert(!"a list of addresses");
        return 0;
}

/* Adds the links of one type. Link i connects all nodes that have an i-th address of that type. */
static void add_network_links(struct config *c, size_t *wanted, enum link_type kind)
{
        size_t maximum = 0;

        for (size_t n = 0; n < c->node_count; n++)
                if (count_link_addresses(&c->node[n], kind) > maximum)
                        maximum = count_link_addresses(&c->node[n], kind);
        for (size_t i = 0; i < maximum; i++) {
                struct config_link *l = add_link(c, wanted, kind, i);
                for (size_t n = 0; n < c->node_count; n++)
                        for (size_t m = 0; m < n; m++)
                                if (i < count_link_addresses(&c->node[n], kind) &&
                                    i < count_link_addresses(&c->node[m], kind))
                                        connect_link_peers(l, n, m);
        }
}

/* Returns the only other node with a serial line, or -1 if there is none or more than one. */
static int find_sole_serial_peer(const struct config *c, size_t node)
{
        int found = -1;

        for (size_t i = 0; i < c->node_count; i++) {
                if (i == node || c->node[i].serial_count == 0)
                        continue;
                if (found >= 0)
                        return -1;
                found = (int)i;
        }
        return found;
}

static void resolve_serial_peers(struct config *c)
{
        for (size_t i = 0; i < c->node_count; i++)
                for (size_t k = 0; k < c->node[i].serial_count; k++) {
                        struct config_serial *s = &c->node[i].serial[k];
                        s->peer = s->peer_name[0] ? config_find_node(c, s->peer_name)
                                                  : find_sole_serial_peer(c, i);
                }
}

/* Returns the serial line with index `number` among those from `node` to `other`, or NULL. */
static const struct config_serial *find_serial_line(const struct config *c, size_t node, size_t other,
                                                    int number)
{
        const struct config_node *n = &c->node[node];

        for (size_t k = 0; k < n->serial_count; k++)
                if (n->serial[k].peer == (int)other && number-- == 0)
                        return &n->serial[k];
        return nullptr;
}

/* Adds the serial links. A serial line connects only one pair of nodes, so the i-th lines of all pairs can
 * share one link index. */
static void add_serial_links(struct config *c, size_t *wanted)
{
        bool found = true;

        resolve_serial_peers(c);
        for (int i = 0; found; i++) {
                struct config_link link = {.type = LINK_SERIAL, .number = i};
                found = false;
                for (size_t n = 0; n < c->node_count; n++)
                        for (size_t m = 0; m < n; m++)
                                if (find_serial_line(c, n, m, i) && find_serial_line(c, m, n, i)) {
                                        connect_link_peers(&link, n, m);
                                        found = true;
                                }
                struct config_link *l = found ? add_link(c, wanted, LINK_SERIAL, (size_t)i) : nullptr;
                if (l)
                        *l = link;
        }
}

static void add_disk_link(struct config *c, size_t *wanted)
{
        if (c->arbiter.type != ARBITER_DISK || !c->arbiter.disk_link)
                return;
        struct config_link *l = add_link(c, wanted, LINK_DISK, 0);
        for (size_t n = 0; n < c->node_count; n++)
                for (size_t m = 0; m < n; m++)
                        connect_link_peers(l, n, m);
}

size_t config_build_links(struct config *c)
{
        size_t wanted = 0;

        c->link_count = 0;
        add_network_links(c, &wanted, LINK_UDP);
        add_network_links(c, &wanted, LINK_MULTICAST);
        add_network_links(c, &wanted, LINK_BROADCAST);
        add_serial_links(c, &wanted);
        add_disk_link(c, &wanted);
        return wanted;
}

bool config_link_is_shared(const struct config *c, int link, int node, int other)
{
        assert(link >= 0 && (size_t)link < c->link_count && node != other);
        return c->link[link].peers[node] & 1U << other;
}

const struct ip *config_link_ip(const struct config *c, int link, int node)
{
        const struct config_node *n = &c->node[node];
        enum link_type kind = c->link[link].type;

        if (kind == LINK_SERIAL || kind == LINK_DISK ||
            (size_t)c->link[link].number >= count_link_addresses(n, kind))
                return nullptr;
        const struct ip *list = kind == LINK_UDP         ? n->address
                                : kind == LINK_MULTICAST ? n->multicast
                                                         : n->broadcast;
        return &list[c->link[link].number];
}

static struct ip broadcast_address(struct ip ip, uint8_t bits)
{
        for (unsigned bit = bits; bit < 32; bit++)
                ip.bytes[bit / 8] |= (uint8_t)(0x80 >> bit % 8);
        return ip;
}

struct ip config_link_mcast_or_bcast_address(const struct config *c, int link, int node)
{
        const struct config_link *l = &c->link[link];
        const struct ip *own = config_link_ip(c, link, node);

        if (own && l->type == LINK_BROADCAST)
                return broadcast_address(*own, c->node[node].broadcast_bits[l->number]);
        for (size_t i = 0; i < c->multicast_group_count && own && l->type == LINK_MULTICAST; i++)
                if (c->multicast_group[i].family == own->family)
                        return c->multicast_group[i];
        return (struct ip){0};
}

const struct config_serial *config_link_serial(const struct config *c, int link, int node, int other)
{
        assert(c->link[link].type == LINK_SERIAL);
        return find_serial_line(c, (size_t)node, (size_t)other, c->link[link].number);
}

/* Sizes for estimating a heartbeat on a serial line (docs/internals/protocol.md). HEARTBEAT_BYTES is the size
 * of the leader's heartbeat, with framing but without the replicated state. Each group adds
 * HEARTBEAT_BYTES_PER_GROUP. A test compares these values with real packets. Each byte takes ten bits on the
 * line. */
#define HEARTBEAT_BYTES           190
#define HEARTBEAT_BYTES_PER_GROUP 24

span config_serial_heartbeat_time(const struct config *c, int baud)
{
        return span_us((int64_t)(HEARTBEAT_BYTES + HEARTBEAT_BYTES_PER_GROUP * c->group_count) * 10 *
                       1000000 / baud);
}

const char *config_link_name(const struct config *c, int link, int self, int node,
                             char name[static LINK_NAME_SIZE])
{
        const struct ip *ip = config_link_ip(c, link, node);
        const struct config_serial *s;
        char text[IP_TEXT_SIZE] = "";

        if (ip)
                ip_format(ip, text);
        switch (c->link[link].type) {
        case LINK_UDP: snprintf(name, LINK_NAME_SIZE, "%s", text); break;
        case LINK_MULTICAST: snprintf(name, LINK_NAME_SIZE, "mcast %.40s", text); break;
        case LINK_BROADCAST: snprintf(name, LINK_NAME_SIZE, "bcast %.40s", text); break;
        case LINK_SERIAL:
                s = self == node ? nullptr : config_link_serial(c, link, self, node);
                snprintf(name, LINK_NAME_SIZE, "serial%s%.40s", s ? " " : "", s ? basename(s->device) : "");
                break;
        case LINK_DISK: text_copy(name, LINK_NAME_SIZE, "disk"); break;
        case LINK_TYPE_COUNT: assert(!"a kind");
        }
        return name;
}
