/* Parses and formats the routes and rules of an `address` section. The syntax is a subset of that of
 * `ip route` and `ip rule`. */
#include "base/net/route.h"

#include "base/parse.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WORDS_MAX         16
#define RULE_PRIORITY_MAX 32765

static int set_parse_error(char *why, size_t size, const char *text)
{
        snprintf(why, size, "%s", text);
        return -EINVAL;
}

/* Splits `text` in place into a NULL-terminated list. Returns false if there are too many words. */
static bool split_words(char *text, const char *ret_word[static WORDS_MAX + 1])
{
        size_t count = 0;

        for (const char *w; (w = strsep(&text, " \t"));) {
                if (w[0] == '\0')
                        continue;
                if (count == WORDS_MAX)
                        return false;
                ret_word[count++] = w;
        }
        ret_word[count] = nullptr;
        return true;
}

static int reject_host_bits(const struct ip *address, uint8_t prefix_length, char *why, size_t size)
{
        struct ip network = ip_network(address, prefix_length);
        char ip[IP_TEXT_SIZE];

        if (ip_equal(&network, address))
                return 0;
        snprintf(why, size, "has host bits set in its network address; write %s/%u", ip_format(&network, ip),
                 prefix_length);
        return -EINVAL;
}

static int parse_network(const char *text, struct route *r, char *why, size_t size)
{
        if (strcmp(text, "default") == 0)
                return 0; /* A default route gets its address family from the gateway. */
        if (ip_parse_prefix(text, &r->destination, &r->prefix_length) < 0)
                return set_parse_error(
                        why, size,
                        "does not begin with a network (the destination of the route); write \"default\" or a "
                        "network such as 10.9.0.0/16");
        return reject_host_bits(&r->destination, r->prefix_length, why, size);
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
                if (!number_parse_u32(value, &r->metric))
                        return set_parse_error(
                                why, size,
                                "has a metric that is not a number; write, for example, metric 100");
                return 0;
        }
        return set_parse_error(why, size, explain_unsupported_keyword(word));
}

static int parse_route_words(const char *const *word, struct route *r, char *why, size_t size)
{
        if (!word[0])
                return set_parse_error(why, size, "is empty; write NETWORK via GATEWAY");
        r->blackhole = strcmp(word[0], "blackhole") == 0;
        word += r->blackhole;
        if (!word[0])
                return set_parse_error(why, size, "has no network; write blackhole NETWORK");
        if (parse_network(*word++, r, why, size) < 0)
                return -EINVAL;
        while (word[0]) {
                bool onlink = strcmp(word[0], "onlink") == 0;
                if (!onlink && parse_keyword_value(word[0], word[1], r, why, size) < 0)
                        return -EINVAL;
                r->onlink |= onlink;
                word += onlink ? 1 : 2;
        }
        return 0;
}

int route_parse(const char *text, struct route *ret_route, char *why, size_t size)
{
        char copy[ROUTE_TEXT_SIZE];
        struct route r = {0};
        const char *word[WORDS_MAX + 1];

        if (!text_copy(copy, sizeof(copy), text) || !split_words(copy, word))
                return set_parse_error(why, size, "is too long");
        if (parse_route_words(word, &r, why, size) < 0)
                return -EINVAL;
        if (r.blackhole && (r.via.family || r.onlink))
                return set_parse_error(why, size,
                                       "discards packets, so it has no gateway; write blackhole NETWORK");
        if (r.onlink && r.via.family == 0)
                return set_parse_error(why, size,
                                       "has 'onlink' but no gateway; write NETWORK via GATEWAY onlink");
        if (r.prefix_length == 0 && r.via.family == 0 && !r.blackhole)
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
        char ip[IP_TEXT_SIZE];
        size_t n = text_format(text, ROUTE_TEXT_SIZE, "%s", r->blackhole ? "blackhole " : "");

        if (r->prefix_length == 0)
                n += text_format(text + n, ROUTE_TEXT_SIZE - n, "default");
        else
                n += text_format(text + n, ROUTE_TEXT_SIZE - n, "%s/%u", ip_format(&r->destination, ip),
                                 r->prefix_length);
        if (r->via.family)
                n += text_format(text + n, ROUTE_TEXT_SIZE - n, " via %s%s", ip_format(&r->via, ip),
                                 r->onlink ? " onlink" : "");
        if (r->metric)
                text_format(text + n, ROUTE_TEXT_SIZE - n, " metric %u", r->metric);
        return text;
}

/* Policy rules. */

static int parse_rule_network(const char *text, struct ip *ret_network, uint8_t *ret_length, char *why,
                              size_t size)
{
        if (ip_parse_prefix(text, ret_network, ret_length) < 0 || *ret_length == 0)
                return set_parse_error(why, size,
                                       "has no valid network after 'from' or 'to'; write a network such as "
                                       "10.9.0.0/16, or omit the keyword to match all addresses");
        return reject_host_bits(ret_network, *ret_length, why, size);
}

/* Parses a decimal or hexadecimal number. Returns 0 if there is none. */
static uint32_t parse_mark_number(const char *text, char **ret_end)
{
        unsigned long long n = strtoull(text, ret_end, 0);

        return text[0] >= '0' && text[0] <= '9' && n <= UINT32_MAX ? (uint32_t)n : 0;
}

static int parse_mark(const char *text, struct route_rule *r, char *why, size_t size)
{
        char *end;

        r->mark = parse_mark_number(text, &end);
        r->mark_mask = *end == '/' ? parse_mark_number(end + 1, &end) : UINT32_MAX;
        if (*end != '\0' || r->mark == 0 || (r->mark & ~r->mark_mask) != 0)
                return set_parse_error(
                        why, size,
                        "has an invalid firewall mark; write a number other than 0, optionally "
                        "with a mask that contains it, such as fwmark 7 or fwmark 0x100/0xff00");
        return 0;
}

static int parse_rule_keyword(const char *word, const char *value, struct route_rule *r, char *why,
                              size_t size)
{
        if (text_has_word("table lookup", word))
                return set_parse_error(
                        why, size,
                        "must not name a table; set table = NUMBER in the address section, which "
                        "applies to all rules of that section");
        if (!value || !text_has_word("from to iif fwmark priority", word))
                return set_parse_error(
                        why, size,
                        "is not a valid rule; combine from NETWORK, to NETWORK, iif INTERFACE, "
                        "fwmark NUMBER and priority NUMBER");
        if (strcmp(word, "from") == 0)
                return parse_rule_network(value, &r->from, &r->from_length, why, size);
        if (strcmp(word, "to") == 0)
                return parse_rule_network(value, &r->to, &r->to_length, why, size);
        if (strcmp(word, "fwmark") == 0)
                return parse_mark(value, r, why, size);
        if (strcmp(word, "iif") == 0) {
                if (strpbrk(value, "/:") || !text_is_sanitized(value) ||
                    !text_copy(r->interface, sizeof(r->interface), value))
                        return set_parse_error(
                                why, size,
                                "has no valid interface name after 'iif'; a name has at most 15 "
                                "characters, and no '/' or ':'");
                return 0;
        }
        if (!number_parse_u32(value, &r->priority) || r->priority == 0 || r->priority > RULE_PRIORITY_MAX)
                return set_parse_error(why, size, "has an invalid priority; write a number from 1 to 32765");
        return 0;
}

int route_rule_parse(const char *text, struct route_rule *ret_rule, char *why, size_t size)
{
        char copy[RULE_TEXT_SIZE];
        struct route_rule r = {.priority = RULE_DEFAULT_PRIORITY};
        const char *word[WORDS_MAX + 1];

        if (!text_copy(copy, sizeof(copy), text) || !split_words(copy, word))
                return set_parse_error(why, size, "is too long");
        for (size_t i = 0; word[i]; i += 2) {
                if (parse_rule_keyword(word[i], word[i + 1], &r, why, size) < 0)
                        return -EINVAL;
                for (size_t earlier = 0; earlier < i; earlier += 2)
                        if (strcmp(word[earlier], word[i]) == 0) {
                                snprintf(why, size, "contains '%s' twice; write two rules instead", word[i]);
                                return -EINVAL;
                        }
        }
        if (!r.from.family && !r.to.family && !r.interface[0] && !r.mark)
                return set_parse_error(why, size,
                                       "selects no packets; add from NETWORK, to NETWORK, iif INTERFACE or "
                                       "fwmark NUMBER");
        *ret_rule = r;
        return 0;
}

const char *route_rule_format(const struct route_rule *r, char text[static RULE_TEXT_SIZE])
{
        char ip[IP_TEXT_SIZE], words[RULE_TEXT_SIZE] = " ";
        size_t n = 0;

        if (r->from.family)
                n += text_format(words, sizeof(words), " from %s/%u", ip_format(&r->from, ip),
                                 r->from_length);
        if (r->to.family)
                n += text_format(words + n, sizeof(words) - n, " to %s/%u", ip_format(&r->to, ip),
                                 r->to_length);
        if (r->interface[0])
                n += text_format(words + n, sizeof(words) - n, " iif %s", r->interface);
        if (r->mark)
                n += text_format(words + n, sizeof(words) - n, " fwmark %#x", r->mark);
        if (r->mark && r->mark_mask != UINT32_MAX)
                n += text_format(words + n, sizeof(words) - n, "/%#x", r->mark_mask);
        if (r->priority != RULE_DEFAULT_PRIORITY)
                text_format(words + n, sizeof(words) - n, " priority %u", r->priority);
        text_copy(text, RULE_TEXT_SIZE, words + 1);
        return text;
}

bool route_rule_covers(const struct route_rule *a, const struct route_rule *b)
{
        return a->priority == b->priority && a->mark == b->mark && a->mark_mask == b->mark_mask &&
               strcmp(a->interface, b->interface) == 0 &&
               (!a->from.family || (a->from_length == b->from_length && ip_equal(&a->from, &b->from))) &&
               (!a->to.family || (a->to_length == b->to_length && ip_equal(&a->to, &b->to)));
}
