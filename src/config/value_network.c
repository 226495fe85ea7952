/* Lists of IP networks. A single address is a network of one host. */
#include "config/config.h"
#include "config/words.h"

#include <errno.h>
#include <stdio.h>

static int networks_set(const struct word *w, const struct target *to, const char *text, char *why,
                        size_t size)
{
        size_t *count = (size_t *)((char *)to->object + w->count_offset);
        struct config_network *list = FIELD(struct config_network, w, to), n;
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
        for (size_t i = 0; i < *count; i++)
                if (ip_equal(&list[i].ip, &n.ip) && list[i].bits == n.bits) {
                        snprintf(why, size, "is listed twice");
                        return -EINVAL;
                }
        if (*count == (size_t)w->most) {
                snprintf(why, size, "does not fit in the list; the maximum number of values is %lld",
                         (long long)w->most);
                return -EINVAL;
        }
        list[(*count)++] = n;
        return 0;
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
