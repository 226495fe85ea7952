/* Parses and formats the routes of an `address` section. The syntax is a subset of that of `ip route`. */
#include "base/net/route.h"

#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int set_parse_error(char *why, size_t size, const char *text)
{
        snprintf(why, size, "%s", text);
        return -EINVAL;
}

static int parse_metric(const char *text, uint32_t *ret_metric)
{
        char *end;
        unsigned long long n = strtoull(text, &end, 10);

        if (text[0] < '0' || text[0] > '9' || *end != '\0' || n > UINT32_MAX)
                return -EINVAL;
        *ret_metric = (uint32_t)n;
        return 0;
}

static int parse_network(const char *text, struct route *r, char *why, size_t size)
{
        struct ip network;
        char ip[IP_TEXT_SIZE];

        if (strcmp(text, "default") == 0)
                return 0; /* A default route gets its address family from the gateway. */
        if (ip_parse_prefix(text, &r->destination, &r->prefix_length) < 0)
                return set_parse_error(
                        why, size,
                        "does not begin with a network (the destination of the route); write \"default\" or a "
                        "network such as 10.9.0.0/16");
        network = ip_network(&r->destination, r->prefix_length);
        if (!ip_equal(&network, &r->destination)) {
                snprintf(why, size, "has host bits set in its network address; write %s/%u",
                         ip_format(&network, ip), r->prefix_length);
                return -EINVAL;
        }
        return 0;
}

/* Returns the error message for an unsupported keyword. The other keywords of `ip route` are either implied
 * by the virtual IP or have a setting of their own. */
static const char *explain_unsupported_keyword(const char *word)
{
        if (strcmp(word, "dev") == 0)
                return "must not contain 'dev'; the route always uses the interface of the virtual IP";
        if (strcmp(word, "src") == 0 || strcmp(word, "from") == 0)
                return "must not specify a source; the route always uses the virtual IP as its source address";
        if (strcmp(word, "table") == 0)
                return "must not contain 'table'; set table = NUMBER in the address section, which applies "
                       "to all routes of that section";
        return "is not a valid route; write NETWORK via GATEWAY, optionally followed by metric NUMBER";
}

static int parse_keyword_value(const char *word, const char *value, struct route *r, char *why, size_t size)
{
        if (strcmp(word, "via") == 0 && value) {
                if (ip_parse(value, &r->via) < 0)
                        return set_parse_error(why, size,
                                               "has no valid gateway after 'via'; write an IP address");
                return 0;
        }
        if (strcmp(word, "metric") == 0 && value) {
                if (parse_metric(value, &r->metric) < 0)
                        return set_parse_error(
                                why, size,
                                "has a metric that is not a number; write, for example, metric 100");
                return 0;
        }
        return set_parse_error(why, size, explain_unsupported_keyword(word));
}

int route_parse(const char *text, struct route *ret_route, char *why, size_t size)
{
        char copy[ROUTE_TEXT_SIZE], *rest = copy;
        struct route r = {0};
        const char *word[8] = {0};
        size_t count = 0;

        if (!text_copy(copy, sizeof(copy), text))
                return set_parse_error(why, size, "is too long");
        for (const char *w; (w = strsep(&rest, " \t"));)
                if (w[0] != '\0' && count < ARRAY_SIZE(word) - 1)
                        word[count++] = w;
        if (count == 0)
                return set_parse_error(why, size, "is empty; write NETWORK via GATEWAY");
        if (parse_network(word[0], &r, why, size) < 0)
                return -EINVAL;
        for (size_t i = 1; i < count; i += 2)
                if (parse_keyword_value(word[i], word[i + 1], &r, why, size) < 0)
                        return -EINVAL;
        if (r.prefix_length == 0 && r.via.family == 0)
                return set_parse_error(why, size, "has no gateway; write default via ADDRESS");
        if (r.destination.family == 0)
                r.destination.family = r.via.family;
        if (r.via.family != 0 && r.via.family != r.destination.family)
                return set_parse_error(why, size,
                                       "mixes IPv4 and IPv6; the network and the gateway must have the same "
                                       "address family");
        *ret_route = r;
        return 0;
}

const char *route_format(const struct route *r, char text[static ROUTE_TEXT_SIZE])
{
        char to[IP_TEXT_SIZE], via[IP_TEXT_SIZE];
        int n = r->prefix_length == 0 ? snprintf(text, ROUTE_TEXT_SIZE, "default")
                                      : snprintf(text, ROUTE_TEXT_SIZE, "%s/%u",
                                                 ip_format(&r->destination, to), r->prefix_length);

        if (r->via.family)
                n += snprintf(text + n, ROUTE_TEXT_SIZE - (size_t)n, " via %s", ip_format(&r->via, via));
        if (r->metric)
                snprintf(text + n, ROUTE_TEXT_SIZE - (size_t)n, " metric %u", r->metric);
        return text;
}
