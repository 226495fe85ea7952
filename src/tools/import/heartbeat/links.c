/* Imports the heartbeat links of ha.cf (ucast, bcast, mcast and serial) as node sections with their
 * addresses. Called from heartbeat.c. */
#include "tools/import/heartbeat/heartbeat_internal.h"

#include "base/text.h"

#include <string.h>

/* A network interface that carries heartbeats. */
struct medium {
        const char *device;
        struct place at;
        const char *peer[NODES_MAX]; /* ucast peers on this interface, excluding this machine */
        int peer_count;
        const char *address[NODES_MAX]; /* indexed by node; NULL if unknown */
};

struct media {
        struct hb *h;
        int count;
        struct medium medium[LINKS_MAX];
};

static struct medium *find_medium(struct media *m, const char *device, struct place at)
{
        for (int i = 0; i < m->count; i++)
                if (strcmp(m->medium[i].device, device) == 0)
                        return &m->medium[i];
        if (m->count == LINKS_MAX) {
                remark(m->h->im, REMARK_LEFT, at, NULL,
                       "the heartbeat link over %.50s is not imported, because haven supports at most %d "
                       "links",
                       device, LINKS_MAX);
                return NULL;
        }
        m->medium[m->count] = (struct medium){.device = device, .at = at};
        return &m->medium[m->count++];
}

static bool is_own(const struct import *im, const struct ip *ip)
{
        for (const struct machine_address *a = im->machine.address; a; a = a->next)
                if (ip_equal(&a->ip, ip))
                        return true;
        return false;
}

static void collect(struct media *m)
{
        static const char *const words[] = {"ucast", "bcast", "mcast", "ucast6", "mcast6"};
        struct ip ip;

        for (size_t i = 0; i < COUNT(words); i++)
                for (struct directive *d = directive_use(m->h->conf, words[i]); d;
                     d = directive_next(d, words[i])) {
                        bool is_list = i == 1, is_peer = i % 3 == 0;
                        for (size_t w = 1; w < (is_list ? d->count : 2); w++) {
                                struct medium *found = find_medium(m, directive_word(d, w), d->at);
                                bool other = found && is_peer && ip_parse(directive_word(d, 2), &ip) == 0 &&
                                             !is_own(m->h->im, &ip);
                                if (other && found->peer_count < NODES_MAX)
                                        found->peer[found->peer_count++] = directive_word(d, 2);
                        }
                        if (!is_peer)
                                remark(m->h->im, REMARK_OTHER, d->at, NULL,
                                       "%s: the new configuration sends heartbeats by unicast instead; to "
                                       "use broadcast or multicast, set 'broadcast' or 'multicast' in each "
                                       "node section",
                                       words[i]);
                }
}

static const char *own_address(const struct import *im, const char *device)
{
        char text[IP_TEXT];

        for (const struct machine_address *a = im->machine.address; a; a = a->next)
                if (strcmp(a->device, device) == 0)
                        return arena_format((struct arena *)&im->arena, "%s", ip_format(&a->ip, text));
        return NULL;
}

/* Determines each node's address on one link. This machine's own address is taken from its interface. In a
 * cluster of two nodes, the other node's address is the ucast peer. On the first link only, any addresses
 * that are still unknown are looked up in /etc/hosts. */
static void find_addresses(struct hb *h, struct medium *m, bool is_first)
{
        char text[IP_TEXT];
        int here = -1;

        for (int n = 0; n < h->node_count; n++)
                if (h->im->machine.host[0] && config_is_host(h->node[n], h->im->machine.host))
                        here = n;
        if (here >= 0)
                m->address[here] = own_address(h->im, m->device);
        if (here >= 0 && h->node_count == 2 && m->peer_count == 1)
                m->address[!here] = m->peer[0];
        bool on_device = here >= 0 && m->address[here];
        for (int n = 0; n < h->node_count && is_first; n++) {
                const struct ip *ip = m->address[n] ? NULL : names_find(&h->im->machine.hosts, h->node[n]);
                if (!ip)
                        continue;
                m->address[n] = arena_format(&h->im->arena, "%s", ip_format(ip, text));
                const struct machine_address *network = machine_network(h->im, ip);
                if (on_device && (!network || strcmp(network->device, m->device) != 0))
                        remark(h->im, REMARK_WRITE, m->at, NULL,
                               "address %s of node %s comes from /etc/hosts and is not on the network of %.50s; "
                               "replace it with the node's address on that link",
                               m->address[n], h->node[n], m->device);
        }
}

static bool is_complete(const struct hb *h, const struct medium *m)
{
        for (int n = 0; n < h->node_count; n++)
                if (!m->address[n])
                        return false;
        return true;
}

static void draft_serial(struct hb *h)
{
        const struct directive *baud = directive_use(h->conf, "baud");

        for (struct directive *d = directive_use(h->conf, "serial"); d; d = directive_next(d, "serial"))
                for (size_t w = 1; w < d->count; w++)
                        for (int n = 0; n < h->node_count; n++)
                                item_add(h->im, h->node_item[n], "serial",
                                         arena_format(&h->im->arena, "%s %s", d->word[w],
                                                      baud ? directive_word(baud, 1) : "19200"));
}

void hb_links(struct hb *h)
{
        struct media m = {.h = h};
        const struct medium *first = NULL;

        collect(&m);
        for (int i = 0; i < m.count; i++) {
                find_addresses(h, &m.medium[i], i == 0);
                if (!first && is_complete(h, &m.medium[i]))
                        first = &m.medium[i];
        }
        if (!first && m.count)
                first = &m.medium[0];
        for (int n = 0; n < h->node_count; n++)
                h->node_item[n] =
                        import_node(h->im, h->node[n], first ? first->address[n] : NULL, h->node_at[n]);
        for (int i = 0; i < m.count; i++) {
                const struct medium *more = &m.medium[i];
                if (more == first)
                        continue;
                if (!is_complete(h, more)) {
                        remark(h->im, REMARK_LEFT, more->at, NULL,
                               "the link over %.50s is not imported, because the IP addresses of the nodes "
                               "on that link are unknown; in each node section, append the node's address on "
                               "that link to the 'address' list, as in address = {10.0.0.1, 192.168.7.1}",
                               more->device);
                        continue;
                }
                for (int n = 0; n < h->node_count; n++)
                        item_add(h->im, h->node_item[n], "address", more->address[n]);
        }
        draft_serial(h);
}
