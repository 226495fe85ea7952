/* The value type for lists of IP networks. A single address is a network of one host. */
#include "config/config.h"
#include "config/value/list.h"

#include <errno.h>
#include <stdio.h>

static bool is_same_network(const void *a, const void *b)
{
        const struct config_network *x = a, *y = b;

        return ip_equal(&x->ip, &y->ip) && x->bits == y->bits;
}

static int networks_set(const struct word *w, const struct target *to, const char *text, char *why,
                        size_t size)
{
        struct config_network n;
        char first[IP_TEXT];

        if (ip_parse_prefix(text, &n.ip, &n.bits) != 0) {
                snprintf(
                        why, size,
                        "is not a valid IP address or network; write, for example, 10.0.0.1, 10.0.0.0/24 or 2001:db8::/64");
                return -EINVAL;
        }
        struct ip network = ip_network(&n.ip, n.bits);
        if (!ip_equal(&network, &n.ip)) {
                snprintf(
                        why, size,
                        "is not the first address of its network; write %s/%u for the whole network, or remove the /%u for one host",
                        ip_format(&network, first), n.bits, n.bits);
                return -EINVAL;
        }
        return list_append_unique(w, to, &n, sizeof(n), is_same_network, why, size);
}

static void networks_put(const struct word *w, const struct target *from, struct texts *to)
{
        size_t count = *(const size_t *)((const char *)from->object + w->count_offset);
        const struct config_network *list = FIELD(struct config_network, w, from);
        char text[IP_TEXT];

        for (size_t i = 0; i < count; i++)
                if (list[i].bits == 8 * ip_size(&list[i].ip))
                        texts_add(to, "%s", ip_format(&list[i].ip, text));
                else
                        texts_add(to, "%s/%u", ip_format(&list[i].ip, text), list[i].bits);
}

const struct value_type type_networks = {"addresses", networks_set, networks_put};
