/* Determines where an HTTP request to haven-web comes from, directly or through a reverse proxy, and whether
 * that client is trusted. */
#pragma once

#include "base/net/ip.h"

#include <microhttpd.h>

struct network_list {
        size_t count;
        struct ip ip[16];
        uint8_t bits[16];
};

struct web_trust_rules {
        struct network_list trusted, proxies;
        bool trust_local;
};

struct web_client {
        /* The client's address, for the log. For a request through a proxy that does not report the client's
         * address, this is the proxy's address. */
        char address[IP_TEXT_SIZE];
        /* the client's address is trusted, so it may read the cluster's state without a login */
        bool trusted;
        /* the request came through a proxy, whether or not that proxy is listed in the configuration */
        bool forwarded;
        bool secure; /* the client uses TLS */
        /* the value of the Host header, or of X-Forwarded-Host from a configured proxy; NULL if absent; valid
         * only during the request */
        const char *host;
};

/* Adds an address or a network "ADDRESS/BITS" to the list. Returns false if the text is invalid or the list
 * is full. */
bool web_network_list_add(struct network_list *list, const char *text);

struct web_client web_identify_client(const struct web_trust_rules *rules, struct MHD_Connection *c);
