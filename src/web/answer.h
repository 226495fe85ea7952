/* answer.h - one request of haven-web, judged and answered. */
#pragma once

#include "base/ip.h"
#include "haven.h"
#include "web/ask.h"
#include "web/live.h"

#include <microhttpd.h>

struct web {
        struct ask *ask;
        struct live *live;
        struct haven *haven;
        size_t own_count, host_count;
        struct ip own[8]; /* where we listen */
        struct client_rules rules;
        char **host;             /* names that we may be called by */
        uint16_t port, tls_port; /* 0: there is no TLS */
        bool logins;             /* there are people who may log in, and then order */
};

/* Queues the answer, or lets the visit wait for it: then it is asked again. What of MHD_AccessHandlerCallback it returns.
 */
enum MHD_Result web_answer(struct web *w, struct visit *v, const char *url, const char *method);
