/* http_url.h - splits the http:// URLs that can be requested without libcurl. */
#pragma once

#include "base/ip.h"

/* The pointers refer to the parsed string. */
struct http_url {
        struct ip ip; /* family 0: the host is not an IP address */
        uint16_t port;
        const char *authority; /* host and port as written, for the Host header */
        int authority_size;
        const char *target; /* path and query without the fragment; the path may be empty */
        int target_size;
};

/* Returns false for another scheme, user information, an invalid host or port, a space or a control
 * character. */
bool http_url_parse(const char *text, struct http_url *ret_url);
