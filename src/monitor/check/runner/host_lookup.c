/* Asynchronous host name lookups with c-ares. haven-checker loads this code from haven-check-dns.so. */
#include "monitor/check/runner/host_lookup.h"

#include "monitor/check/runner/dns_loop.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define TRIES 3

struct lookup {
        struct ares_loop ares;
        bool dead; /* The lookup is being freed, so callbacks from c-ares are ignored. */
        bool done;
        struct ip ip[ADDRESSES_MAX];
        size_t count;
        struct ending failure; /* Valid if `count` is 0. */
        lookup_done_fn *on_done;
        void *user;
};

static void on_freed(uv_handle_t *handle)
{
        free(handle->data);
        ares_library_cleanup();
}

static void cut(struct lookup *l)
{
        l->dead = true;
        ares_loop_close(&l->ares, on_freed, l);
}

static void judge(int status, struct ending *e)
{
        switch (status) {
        case ARES_ESERVFAIL: /* Older versions of c-ares report these three as ARES_ECONNREFUSED. */
        case ARES_EREFUSED:
        case ARES_ENOTIMP:
        case ARES_ETIMEOUT:
        case ARES_ECONNREFUSED: e->reason = REASON_NO_LOOKUP; break;
        case ARES_ENOMEM:
                e->reason = REASON_LOCAL;
                e->detail = ENOMEM;
                break;
        case ARES_SUCCESS: /* The name has only addresses of another family. */
        case ARES_ENOTFOUND:
        case ARES_ENODATA: e->reason = REASON_NAME_NOT_FOUND; break;
        default:
                e->reason = REASON_NAME_NOT_FOUND;
                ending_say(e, "%s", ares_strerror(status));
                break;
        }
}

/* Records the result. This is called from within c-ares, so the lookup must not be freed here. */
static void on_answer(void *user, int status, int timeouts, struct ares_addrinfo *answer)
{
        struct lookup *l = user;

        if (!l->dead && status == ARES_SUCCESS)
                for (const struct ares_addrinfo_node *n = answer->nodes;
                     n != NULL && l->count < ADDRESSES_MAX; n = n->ai_next)
                        ip_from_sockaddr(n->ai_addr, &l->ip[l->count++]);
        if (!l->dead && l->count == 0)
                judge(status, &l->failure);
        if (answer != NULL)
                ares_freeaddrinfo(answer);
        l->done = true;
}

static void on_turn(void *user)
{
        struct lookup *l = user;

        if (l->done) {
                struct lookup done = *l;

                cut(l);
                done.on_done(done.user, done.ip, done.count, &done.failure);
                return;
        }
        ares_loop_wait(&l->ares);
}

static int begin(uv_loop_t *loop, const char *host, sa_family_t family, span timeout, lookup_done_fn *on_done,
                 void *user, struct lookup **ret_lookup)
{
        struct ares_options o = {.tries = TRIES, .timeout = (int)span_to_ms(timeout) / (TRIES + 1) + 1};
        struct ares_addrinfo_hints hints = {.ai_family = family, .ai_socktype = SOCK_STREAM};
        struct lookup *l = calloc(1, sizeof(*l));
        int r;

        if (l == NULL)
                return -ENOMEM;
        l->on_done = on_done;
        l->user = user;
        ares_library_init(ARES_LIB_INIT_ALL); /* Reference-counted; see on_freed(). */
        r = ares_loop_open(&l->ares, loop, &o, ARES_OPT_TRIES | ARES_OPT_TIMEOUTMS, on_turn, l);
        if (r != 0) {
                cut(l);
                return r;
        }
        ares_getaddrinfo(l->ares.channel, host, NULL, &hints, on_answer, l);
        /* The lookup has finished at once, for example from /etc/hosts. `on_done` must not be called from
         * this function, so report the result from the event loop. */
        if (l->done)
                ares_loop_wake(&l->ares);
        else
                ares_loop_wait(&l->ares);
        *ret_lookup = l;
        return 0;
}

PROBE_EXPORT extern const struct lookup_kind lookup_names;
const struct lookup_kind lookup_names = {.begin = begin, .cut = cut};
