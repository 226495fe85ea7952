/* Authorizes and answers one HTTP request in haven-web. */
#pragma once

#include "base/net/ip.h"
#include "haven.h"
#include "tools/web/event_stream.h"
#include "tools/web/query_cache.h"

#include <microhttpd.h>

/* The settings and the shared state of the HTTP server. */
struct web_context {
        struct query_cache *cache;
        struct event_stream_hub *streams;
        struct haven *haven;
        size_t listen_count, host_count;
        struct ip listen_ip[8]; /* the addresses to listen on */
        struct web_trust_rules rules;
        char **host;             /* the host names that clients may use for this server */
        uint16_t port, tls_port; /* `tls_port` is 0 without TLS */
        bool logins_enabled;     /* a users file is configured, so users can log in and give commands */
};

/* Queues the response to the HTTP request `request`. If the response needs an answer from havend that is not
 * available yet, suspends the connection instead. The function is then called again for the same request when
 * the connection is resumed. Returns the result for libmicrohttpd's MHD_AccessHandlerCallback. */
enum MHD_Result web_handle_request(struct web_context *w, struct web_request *request, const char *url,
                                   const char *method);
