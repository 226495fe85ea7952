/* Parses and formats routes in the notation of the configuration file, such as "default via 10.0.0.1" or
 * "10.9.0.0/16 via 10.0.0.254 metric 50". */
#pragma once

#include "base/net/ip.h"

#include <stddef.h>

struct route {
        struct ip destination; /* The destination network; all zero for "default". */
        uint8_t prefix_length;
        struct ip via; /* The gateway; the family is 0 for a directly connected network. */
        /* The route's priority. The route with the lowest metric is preferred, and 0 is the lowest. */
        uint32_t metric;
};

#define ROUTE_TEXT_SIZE (2 * IP_TEXT_SIZE + 32)

/* Parses a route. Returns 0, or -EINVAL with a message in `why`. The message continues a sentence whose
 * subject is `text`, for example "is too long". */
int route_parse(const char *text, struct route *ret_route, char *why, size_t size);
const char *route_format(const struct route *r, char text[static ROUTE_TEXT_SIZE]);
