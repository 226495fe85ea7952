/* Tests whether any of a few addresses answers an ICMP echo request (RFC 792, RFC 4443). haven-core uses this
 * for the quorum tiebreaker `arbiter ping`.
 *
 * All targets are pinged at once, three times within the timeout, and the first valid reply ends the query. A
 * reply is valid if it comes from a target and carries the query's random cookie. Late replies to an earlier
 * query and replies to other programs are therefore ignored. Sockets are open only while a query is
 * pending. */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"

#include <stddef.h>
#include <uv.h>

#define PING_TARGETS_MAX 8
#define PING_QUERIES_MAX 16 /* Maximum number of pending queries. */

struct pinger;

struct ping_result {
        bool replied;     /* A target has replied. */
        int target_index; /* Index of the target that replied, or -1. */
        span rtt;         /* Round-trip time of the reply. */
        instant sent_at;  /* When the answered request was sent. The target was reachable after this time. */
};

typedef void ping_result_fn(void *user, const struct ping_result *answer);

/* Creates a pinger, which opens no socket until the first query. Returns 0 or -ENOMEM. */
int pinger_new(uv_loop_t *loop, struct pinger **ret_pinger);
/* Cancels the pending queries without calling their callbacks, and frees the pinger. Afterwards the event
 * loop must run once more, so that libuv can close the handles. */
void pinger_free(struct pinger *p);

/* Sets this node's address, whose VRF is used for targets outside the local subnets. `own` may be NULL. */
void pinger_set_own_address(struct pinger *p, const struct ip *own);

/* Pings all `targets` to find out whether any of them replies. `on_answer` is called exactly once from the
 * event loop: at the first reply, or with `replied` false at the timeout. The callback must not free the
 * pinger.
 *
 * Returns 0, -EINVAL for no or too many targets, -EBUSY if PING_QUERIES_MAX queries are pending, or another
 * negative errno such as -EPERM if no ICMP socket can be opened. On error, `on_answer` is not called. */
[[nodiscard]] int pinger_start_query(struct pinger *p, const struct ip *targets, size_t n, span timeout,
                                     ping_result_fn *on_answer, void *user);
