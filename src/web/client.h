/* client.h - where a request comes from, directly or through a reverse proxy. */
#pragma once

#include "base/ip.h"

#include <microhttpd.h>

struct networks {
        size_t count;
        struct ip ip[16];
        uint8_t bits[16];
};

struct client_rules {
        struct networks trusted, proxies;
        bool trust_local;
};

struct client {
        char address[IP_TEXT]; /* for the log; that of the proxy if the proxy names no client */
        bool trusted;          /* may read without a login */
        bool forwarded;        /* by a proxy, which need not be a configured one */
        bool secure;           /* the client uses TLS */
        const char *host;      /* the host that the client has asked for, or NULL; valid during the request */
};

/* Adds an address or "ADDRESS/BITS". False: it is invalid, or the list is full. */
bool networks_add(struct networks *list, const char *text);

struct client client_of(const struct client_rules *rules, struct MHD_Connection *c);
