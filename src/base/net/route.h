/* Parses and formats routes and policy rules in the notation of the configuration file, such as
 * "10.9.0.0/16 via 10.0.0.254 metric 50" and "from 10.1.0.0/16 priority 100". */
#pragma once

#include "base/net/ip.h"

#include <stddef.h>

struct route {
        struct ip destination; /* The destination network; all zero for "default". */
        uint8_t prefix_length;
        bool onlink : 1;    /* The gateway is on the interface, although it is in none of its subnets. */
        bool blackhole : 1; /* The route discards packets, and has no gateway. */
        struct ip via;      /* The gateway; the family is 0 for a directly connected network. */
        /* The route's priority. The route with the lowest metric is preferred, and 0 is the lowest. */
        uint32_t metric;
};

#define ROUTE_TEXT_SIZE (2 * IP_TEXT_SIZE + 32)

/* Parses a route. Returns 0, or -EINVAL with a message in `why`. The message continues a sentence whose
 * subject is `text`, for example "is too long". "blackhole default" leaves the destination's family 0. */
int route_parse(const char *text, struct route *ret_route, char *why, size_t size);
const char *route_format(const struct route *r, char text[static ROUTE_TEXT_SIZE]);

#define RULE_DEFAULT_PRIORITY 32000 /* Precedes the rule for the main table (32766). */

/* The packets for which a policy rule selects a routing table. Members that are zero match all packets. */
struct route_rule {
        struct ip from, to;
        uint8_t from_length, to_length;
        char interface[16]; /* The interface on which the packet has arrived. */
        uint32_t mark, mark_mask;
        uint32_t priority; /* Rules with a lower number are evaluated first. */
};

#define RULE_TEXT_SIZE (2 * IP_TEXT_SIZE + 96)

/* Works like route_parse(). */
int route_rule_parse(const char *text, struct route_rule *ret_rule, char *why, size_t size);
const char *route_rule_format(const struct route_rule *r, char text[static RULE_TEXT_SIZE]);
/* Returns true if `b` equals `a`, or only adds a `from` or `to` network to it. `b` is then redundant, and the
 * kernel takes `a` for a duplicate of `b`. */
bool route_rule_covers(const struct route_rule *a, const struct route_rule *b);
