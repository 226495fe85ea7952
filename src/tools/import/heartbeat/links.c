/* Imports the heartbeat links of ha.cf (ucast, bcast, mcast and serial) as node sections with their
 * addresses. Called from heartbeat.c. */
#include "tools/import/heartbeat/heartbeat_internal.h"

#include "base/text.h"

#include <string.h>

/* A network interface that carries heartbeats. */
struct hb_link {
        const char *device;
        struct input_location location;
        /* the addresses in ha.cf's `ucast` (unicast) lines for this interface, excluding this machine's
         * own */
        const char *peer[NODES_MAX];
        int peer_count;
        /* each node's IP address on this link, indexed by node; NULL if unknown */
        const char *address[NODES_MAX];
};

struct hb_link_list {
        struct heartbeat_importer *importer;
        int count;
        struct hb_link link[LINKS_MAX];
};

static struct hb_link *find_or_add_link(struct hb_link_list *m, const char *device, struct input_location at)
{
        for (int i = 0; i < m->count; i++)
                if (strcmp(m->link[i].device, device) == 0)
                        return &m->link[i];
        if (m->count == LINKS_MAX) {
                import_add_remark(
                        m->importer->im, REMARK_NOT_IMPORTED, at, NULL,
                        "the heartbeat link over %.50s is not imported, because haven supports at most %d "
                        "links",
                        device, LINKS_MAX);
                return NULL;
        }
        m->link[m->count] = (struct hb_link){.device = device, .location = at};
        return &m->link[m->count++];
}

static bool is_local_address(const struct import *im, const struct ip *ip)
{
        for (const struct machine_address *a = im->machine.address; a; a = a->next)
                if (ip_equal(&a->ip, ip))
                        return true;
        return false;
}

static void collect_links(struct hb_link_list *m)
{
        static const char *const words[] = {"ucast", "bcast", "mcast", "ucast6", "mcast6"};
        struct ip ip;

        for (size_t i = 0; i < ARRAY_SIZE(words); i++)
                for (struct directive *d = directive_lookup(m->importer->conf, words[i]); d;
                     d = directive_lookup_next(d, words[i])) {
                        bool is_list = i == 1, is_peer = i % 3 == 0;
                        for (size_t w = 1; w < (is_list ? d->count : 2); w++) {
                                struct hb_link *found =
                                        find_or_add_link(m, directive_word(d, w), d->location);
                                bool other = found && is_peer && ip_parse(directive_word(d, 2), &ip) == 0 &&
                                             !is_local_address(m->importer->im, &ip);
                                if (other && found->peer_count < NODES_MAX)
                                        found->peer[found->peer_count++] = directive_word(d, 2);
                        }
                        if (!is_peer)
                                import_add_remark(
                                        m->importer->im, REMARK_CHANGED, d->location, NULL,
                                        "%s: the new configuration sends heartbeats by unicast instead; to "
                                        "use broadcast or multicast, set 'broadcast' or 'multicast' in each "
                                        "node section",
                                        words[i]);
                }
}

static const char *find_interface_address(const struct import *im, const char *device)
{
        char text[IP_TEXT_SIZE];

        for (const struct machine_address *a = im->machine.address; a; a = a->next)
                if (strcmp(a->device, device) == 0)
                        return arena_format((struct arena *)&im->arena, "%s", ip_format(&a->ip, text));
        return NULL;
}

/* Determines each node's address on one link. This machine's own address is taken from its interface. In a
 * cluster of two nodes, the other node's address is the ucast peer. On the first link only, any addresses
 * that are still unknown are looked up in /etc/hosts. */
static void resolve_link_addresses(struct heartbeat_importer *h, struct hb_link *m, bool is_first)
{
        char text[IP_TEXT_SIZE];
        int here = -1;

        for (int n = 0; n < h->node_count; n++)
                if (h->im->machine.host[0] && config_hostname_matches(h->node[n], h->im->machine.host))
                        here = n;
        if (here >= 0)
                m->address[here] = find_interface_address(h->im, m->device);
        if (here >= 0 && h->node_count == 2 && m->peer_count == 1)
                m->address[!here] = m->peer[0];
        bool on_device = here >= 0 && m->address[here];
        for (int n = 0; n < h->node_count && is_first; n++) {
                const struct ip *ip = m->address[n] ? NULL : arena_map_get(&h->im->machine.hosts, h->node[n]);
                if (!ip)
                        continue;
                m->address[n] = arena_format(&h->im->arena, "%s", ip_format(ip, text));
                const struct machine_address *network = import_find_local_network(h->im, ip);
                if (on_device && (!network || strcmp(network->device, m->device) != 0))
                        import_add_remark(
                                h->im, REMARK_NEEDS_EDIT, m->location, NULL,
                                "address %s of node %s comes from /etc/hosts and is not on the network of %.50s; "
                                "replace it with the node's address on that link",
                                m->address[n], h->node[n], m->device);
        }
}

static bool has_all_node_addresses(const struct heartbeat_importer *h, const struct hb_link *m)
{
        for (int n = 0; n < h->node_count; n++)
                if (!m->address[n])
                        return false;
        return true;
}

static void convert_serial_links(struct heartbeat_importer *h)
{
        const struct directive *baud = directive_lookup(h->conf, "baud");

        for (struct directive *d = directive_lookup(h->conf, "serial"); d;
             d = directive_lookup_next(d, "serial"))
                for (size_t w = 1; w < d->count; w++)
                        for (int n = 0; n < h->node_count; n++)
                                import_append_value(h->im, h->node_item[n], "serial",
                                                    arena_format(&h->im->arena, "%s %s", d->word[w],
                                                                 baud ? directive_word(baud, 1) : "19200"));
}

void hb_convert_links(struct heartbeat_importer *h)
{
        struct hb_link_list m = {.importer = h};
        const struct hb_link *first = NULL;

        collect_links(&m);
        for (int i = 0; i < m.count; i++) {
                resolve_link_addresses(h, &m.link[i], i == 0);
                if (!first && has_all_node_addresses(h, &m.link[i]))
                        first = &m.link[i];
        }
        if (!first && m.count)
                first = &m.link[0];
        for (int n = 0; n < h->node_count; n++)
                h->node_item[n] = import_add_node(h->im, h->node[n], first ? first->address[n] : NULL,
                                                  h->node_location[n]);
        for (int i = 0; i < m.count; i++) {
                const struct hb_link *more = &m.link[i];
                if (more == first)
                        continue;
                if (!has_all_node_addresses(h, more)) {
                        import_add_remark(
                                h->im, REMARK_NOT_IMPORTED, more->location, NULL,
                                "the link over %.50s is not imported, because the IP addresses of the nodes "
                                "on that link are unknown; in each node section, append the node's address on "
                                "that link to the 'address' list, as in address = {10.0.0.1, 192.168.7.1}",
                                more->device);
                        continue;
                }
                for (int n = 0; n < h->node_count; n++)
                        import_append_value(h->im, h->node_item[n], "address", more->address[n]);
        }
        convert_serial_links(h);
}
