/* Parses the http:// URLs that haven-checker can request without libcurl. */
#pragma once

#include "base/net/ip.h"

/* The parts of a URL. The pointers refer to the parsed string. */
struct http_url {
        struct ip ip; /* Family 0 if the host is not an IP address. */
        uint16_t port;
        const char *authority; /* Host and port as written, for the Host header. */
        int authority_size;
        const char *target; /* Path and query, without the fragment. The path may be empty. */
        int target_size;
};

/* Parses `text`. Returns false if the URL has another scheme, user information, an invalid host or port, a
 * space or a control character. */
bool http_url_parse(const char *text, struct http_url *ret_url);
