/* Resolves the host name of a check in haven-checker, with c-ares and the system's configuration (/etc/hosts,
 * /etc/resolv.conf). The name is resolved again before each probe, so changes take effect at once.
 *
 * The resolver is in the shared object of the `dns` checks, so that it is not loaded if all checks use IP
 * addresses. */
#pragma once

#include "base/net/ip.h"
#include "monitor/check/probe.h"

struct host_lookup;

#define LOOKUP_ADDRESSES_MAX 8 /* Further addresses of a name are ignored. */

/* Called with the `count` addresses that a host name resolves to. If `count` is 0, `failure` has the reason.
 * The struct host_lookup must not be used any more. */
typedef void lookup_done_fn(void *user, const struct ip *ip, size_t count,
                            const struct probe_result *failure);

struct lookup_ops {
        /* Starts a lookup for addresses of `family` (0 for any), sorted according to RFC 6724. `on_done` is
         * called once from the event loop, never from within this function. The caller enforces the time
         * limit; `timeout` only determines the retransmission interval. Returns 0, or a negative errno, in
         * which case `on_done` is not called. */
        int (*start)(uv_loop_t *loop, const char *host, sa_family_t family, span timeout,
                     lookup_done_fn *on_done, void *user, struct host_lookup **ret_lookup);
        /* Cancels the lookup without calling `on_done`. */
        void (*cancel)(struct host_lookup *lookup);
};

/* Finds the resolver, and loads its shared object if necessary. Returns 0, or logs the cause and returns a
 * negative errno. */
[[nodiscard]] int lookup_load_resolver(const char *object_dir, const struct lookup_ops **ret_ops);
