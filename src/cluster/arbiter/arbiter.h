/* The interface between the cluster state machine and a strong arbiter (witness, disk, etcd or fence).
 *
 * To the state machine, a strong arbiter is one more voter that never becomes the leader. Like a node, it
 * votes in elections, supports the leader's lease and stores the replicated state (docs/internals/rules.md,
 * rules 1, 4, 6, 7 and 20 to 24). The state machine puts a request into output.arbiter_request. haven-core
 * delivers the request to the arbiter, and returns the reply as CLUSTER_EV_ARBITER. A reply may be lost,
 * because the state machine repeats the request for as long as it needs a reply.
 *
 * Every arbiter must implement the requests as follows. `highest_term` is the highest term of any VOTE or
 * RENEW that the arbiter has granted.
 *
 * PROBE promises nothing. In normal operation, every node sends it periodically to check that the arbiter is
 * reachable.
 *
 * PREVOTE promises nothing and changes nothing. The reply is yes if the arbiter would vote for the requester
 * in `term`.
 *
 * VOTE is granted to only one candidate per term, and the vote is stored persistently before the reply is
 * sent. A repeated request from that candidate is granted again, because the first reply may have been lost.
 * The arbiter refuses its vote in these cases:
 *  - `highest_term` is higher than `term`.
 *  - `term` equals `highest_term`, and the vote of that term went to another node.
 *  - The arbiter renewed another node's lease less than `election` ago, so that leader is still active. The
 *    time is measured by the arbiter's clock, or by the requester's observation of the arbiter.
 *  - The arbiter stores a version of the replicated state that is newer than `newest`.
 * With a vote, `age` is the time since the arbiter last renewed a lease or was started; it must never
 * overstate that time. For an arbiter without a clock, `age` is how long the requester has seen no renewal. A
 * renewal binds the arbiter for `dead`, or for the `promise_duration` that its request named. If an earlier
 * request named a longer time, `lease_remaining` reports how much of that time remains.
 *
 * RENEW is granted unless `highest_term` is higher than `term`. `highest_term` then becomes `term`, and is
 * stored before the reply is sent. If the vote of that term has not been cast yet, it goes to the requester.
 * If two nodes may have claimed the same term (disk arbiter), neither lease is renewed, and the reply has
 * `vote_conflict` set. The lease starts at cluster_event.requested_at, which the caller reads before it sends
 * or writes any part of the request. If the request carries the replicated state, a yes also means that the
 * arbiter has stored that state, unless it has a newer version or lacks the space (etcd). `stored` names the
 * version that the arbiter has.
 *
 * Whenever the arbiter's replicated state is newer than the requester's `newest`, the reply includes it (rule
 * 7).
 *
 * An arbiter that has lost its persistent state grants no pre-vote, vote or renewal, and sets `state_lost` in
 * every reply. It first waits for `dead` from its start. A request with `may_readmit` that is sent after this
 * wait then gives it a term, a vote and the replicated state again (rule 6). The same applies if
 * `highest_term` or the replicated state is older than what the arbiter has reported before, which means that
 * it was restored from an old copy.
 *
 * A witness also remembers each requester's latest `mark`, and grants nothing to a requester with an earlier one
 * (rule 55).
 *
 * An arbiter that cannot store the replicated state (fence) returns the requester's `newest` as `stored`.
 * docs/internals/safety.md describes the consequences. */
#pragma once

#include "base/instant.h"
#include "cluster/document.h"
#include "cluster/history.h"

#include <stdint.h>

enum arbiter_request_type {
        ARBITER_NO_REQUEST,
        ARBITER_PROBE,
        ARBITER_PREVOTE,
        ARBITER_VOTE,
        ARBITER_RENEW,
};

/* The highest term, and the highest version of the replicated state, that an arbiter has reported as stored.
 * Both only increase, so a lower value reveals an arbiter that was restored from a backup. */
struct arbiter_watermark {
        uint32_t term;
        struct version version; /* version of the replicated state that the arbiter has stored */
};

struct arbiter_request {
        enum arbiter_request_type type;
        /* PREVOTE: the term in which the requester would be a candidate. VOTE: the term in which it is a
         * candidate. RENEW: the term in which it is the leader. PROBE: its current term. */
        uint32_t term;
        struct version newest; /* version of the replicated state on the requester's disk */
        /* Set if the requester is the leader of `term` and has a lease even without the arbiter's vote. Only
         * such a request can give the vote back to an arbiter that has lost its state. */
        bool may_readmit;
        /* The replicated state that the arbiter is to store, or NULL if the arbiter is believed to have it
         * already. It is sent only with RENEW, or with a request that has `may_readmit` set. The pointer is
         * valid until the next step. */
        const struct document *document;
        /* The highest term and version that the arbiter has reported to the requester; 0: none. An arbiter
         * whose own values are lower must have been restored from an old copy. */
        struct arbiter_watermark watermark;
        struct history_mark mark; /* of the requester; none if it has no vote */
        span election, dead;      /* the cluster's election timeout and failure timeout */
        /* How long after a renewal the arbiter must assume that the lease is still valid. This is the failure
         * timeout, or longer for a slow arbiter. */
        span promise_duration;
};

struct arbiter_reply {
        enum arbiter_request_type type; /* type of the request */
        uint32_t term;                  /* term of the request */
        bool granted;
        bool state_lost; /* The arbiter has lost its state, and does not vote until a leader readmits it. */
        /* The arbiter has discarded its state, because that state was older than what the arbiter had
         * reported before. */
        bool state_outdated;
        /* RENEW was refused because a vote for another node conflicts with it. No renewal can succeed in this
         * term, so the leader needs a higher one. */
        bool vote_conflict;
        bool has_mark;            /* the arbiter remembers marks */
        struct history_mark mark; /* the latest that it knows of the requester */
        uint32_t highest_term;    /* highest term that the arbiter knows; 0: none */
        span age; /* if a vote was granted: the time since the arbiter last renewed a lease or was started */
        /* With a granted VOTE: how much longer the leases that the arbiter renewed earlier may last. Needed
         * only if that is longer than the failure timeout minus `age`. */
        span lease_remaining;
        struct version stored; /* version of the replicated state that the arbiter stores */
        /* The arbiter's replicated state if it is newer than the requester's, otherwise NULL. cluster_step()
         * copies it. */
        const struct document *document;
};
