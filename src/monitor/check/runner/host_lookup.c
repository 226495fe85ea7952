/* Asynchronous host name lookups with c-ares. haven-checker loads this code from haven-check-dns.so. */
#include "monitor/check/runner/host_lookup.h"

#include "monitor/check/runner/dns_loop.h"

#include <errno.h>
#include <stdlib.h>

#define LOOKUP_ATTEMPTS 3

struct host_lookup {
        struct dns_loop ares;
        bool closing; /* The lookup is being freed, so callbacks from c-ares are ignored. */
        bool done;
        struct ip ip[LOOKUP_ADDRESSES_MAX];
        size_t count;
        struct probe_result failure; /* Valid if `count` is 0. */
        lookup_done_fn *on_done;
        void *user;
};

static void on_handle_closed(uv_handle_t *handle)
{
        free(handle->data);
        ares_library_cleanup();
}

static void close_lookup(struct host_lookup *l)
{
        l->closing = true;
        dns_loop_close(&l->ares, on_handle_closed, l);
}

static void set_lookup_failure(int status, struct probe_result *result)
{
        switch (status) {
        /* Older versions of c-ares report ESERVFAIL, EREFUSED and ENOTIMP as ARES_ECONNREFUSED. */
        case ARES_ESERVFAIL:
        case ARES_EREFUSED:
        case ARES_ENOTIMP:
        case ARES_ETIMEOUT:
        case ARES_ECONNREFUSED: result->reason = REASON_LOOKUP_TIMEOUT; break;
        case ARES_ENOMEM:
                result->reason = REASON_LOCAL_ERROR;
                result->detail = ENOMEM;
                break;
        case ARES_SUCCESS: /* The name has only addresses of another family. */
        case ARES_ENOTFOUND:
        case ARES_ENODATA: result->reason = REASON_NAME_NOT_FOUND; break;
        default:
                result->reason = REASON_NAME_NOT_FOUND;
                probe_set_message(result, "%s", ares_strerror(status));
                break;
        }
}

/* Records the result. This is called from within c-ares, so the lookup must not be freed here. */
static void on_answer(void *user, int status, int timeouts, struct ares_addrinfo *answer)
{
        struct host_lookup *l = user;

        if (!l->closing && status == ARES_SUCCESS)
                for (const struct ares_addrinfo_node *n = answer->nodes;
                     n != nullptr && l->count < LOOKUP_ADDRESSES_MAX; n = n->ai_next)
                        ip_from_sockaddr(n->ai_addr, &l->ip[l->count++]);
        if (!l->closing && l->count == 0)
                set_lookup_failure(status, &l->failure);
        if (answer != nullptr)
                ares_freeaddrinfo(answer);
        l->done = true;
}

static void on_resolver_processed(void *user)
{
        struct host_lookup *l = user;

        if (l->done) {
                struct host_lookup done = *l;

                close_lookup(l);
                done.on_done(done.user, done.ip, done.count, &done.failure);
                return;
        }
        dns_loop_arm_timer(&l->ares);
}

static int start_lookup(uv_loop_t *loop, const char *host, sa_family_t family, span timeout,
                        lookup_done_fn *on_done, void *user, struct host_lookup **ret_lookup)
{
        struct ares_options o = {.tries = LOOKUP_ATTEMPTS,
                                 .timeout = (int)span_to_ms(timeout) / (LOOKUP_ATTEMPTS + 1) + 1};
        struct ares_addrinfo_hints hints = {.ai_family = family, .ai_socktype = SOCK_STREAM};
        struct host_lookup *l = calloc(1, sizeof(*l));
        int r;

        if (l == nullptr)
                return -ENOMEM;
        l->on_done = on_done;
        l->user = user;
        /* c-ares counts these calls; on_handle_closed() makes the matching cleanup call. */
        ares_library_init(ARES_LIB_INIT_ALL);
        r = dns_loop_open(&l->ares, loop, &o, ARES_OPT_TRIES | ARES_OPT_TIMEOUTMS, on_resolver_processed, l);
        if (r != 0) {
                close_lookup(l);
                return r;
        }
        ares_getaddrinfo(l->ares.channel, host, nullptr, &hints, on_answer, l);
        /* The lookup has finished at once, for example from /etc/hosts. `on_done` must not be called from
         * this function, so report the result from the event loop. */
        if (l->done)
                dns_loop_wake(&l->ares, SPAN_ZERO);
        else
                dns_loop_arm_timer(&l->ares);
        *ret_lookup = l;
        return 0;
}

PROBE_EXPORT extern const struct lookup_ops lookup_names;
const struct lookup_ops lookup_names = {.start = start_lookup, .cancel = close_lookup};
