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

static int parse_networks(const struct config_setting *w, const struct setting_target *to, const char *text,
                          char *why, size_t size)
{
        struct config_network n;
        char first[IP_TEXT_SIZE];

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
        return config_array_add_unique(w, to, &n, sizeof(n), is_same_network, why, size);
}

static void format_networks(const struct config_setting *w, const struct setting_target *from,
                            struct value_strings *to)
{
        size_t count = *(const size_t *)((const char *)from->object + w->count_offset);
        const struct config_network *list = SETTING_FIELD(struct config_network, w, from);
        char text[IP_TEXT_SIZE];

        for (size_t i = 0; i < count; i++)
                if (list[i].bits == 8 * ip_size(&list[i].ip))
                        value_strings_add(to, "%s", ip_format(&list[i].ip, text));
                else
                        value_strings_add(to, "%s/%u", ip_format(&list[i].ip, text), list[i].bits);
}

const struct value_type value_type_networks = {"addresses", parse_networks, format_networks};
