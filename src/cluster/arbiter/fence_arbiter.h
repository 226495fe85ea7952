/* The fence arbiter of a two-node cluster: a node gets the vote of its peer while the peer is confirmed to be
 * powered off (docs/internals/rules.md, rule 23).
 *
 * Like all of src/cluster, this code has no side effects. haven-core keeps one instance next to the state
 * machine, and uses it to answer the state machine's arbiter requests. The vote is granted from the start of
 * the status query that reported the peer as off until any packet from the peer arrives. Both nodes can
 * therefore never have the vote at once. Unlike in a larger cluster, no further status queries are needed: a
 * peer that is powered on again and cannot reach this node must power this node off before it can become the
 * leader.
 *
 * This arbiter does not store the replicated state. A node that returns alone continues with its own version,
 * which may lack the changes that the peer made in the meantime. No group runs twice as a result, because the
 * peer is off.
 *
 * A node never powers off a peer from which it has received nothing since havend started. Otherwise two nodes
 * that cannot reach each other would power each other off at every boot. haven-core must also have listened
 * for the failure timeout itself, because a lack of heartbeats before it started, or while it was paused,
 * says nothing about the peer. */
#pragma once

#include "cluster/arbiter/arbiter.h"
#include "cluster/cluster.h"

#include <stddef.h>

struct arbiter_fence {
        span dead; /* failure timeout */
        /* How long a node that was not the leader waits before it fences. This lets the leader, which may be
         * running all groups, win a fence race. */
        span head_start;

        /* When the peer was last confirmed to be off; LONG_AGO: never. Any later message from the peer
         * cancels the confirmation. */
        instant off_at;
        bool running;    /* the peer is being powered off */
        bool was_leader; /* this node was the leader when the peer fell silent */
        instant due;     /* when to power the peer off; LONG_AGO: not scheduled */
        unsigned tries;  /* attempts since `first_try` */
        instant first_try;
};

/* Answers the arbiter request `request`, made at `now`, from what is known about the peer (`other`). Returns true
 * if the caller must power the peer off now and then call arbiter_fence_record_result(). *ret_text is a
 * static explanation for operators, worded to follow the peer's name. */
bool arbiter_fence_handle_request(struct arbiter_fence *f, const struct arbiter_request *request,
                                  const struct peer_liveness *other, instant now,
                                  struct arbiter_reply *ret_answer, const char **ret_text);
/* Reports the result of a power-off. `asked` is when the status query that reported "off" was sent. */
void arbiter_fence_record_result(struct arbiter_fence *f, bool off, instant asked, instant now);
/* Records an operator's confirmation that the peer is off. The confirmation is ignored unless the peer has
 * been silent for the failure timeout. */
void arbiter_fence_confirm_off(struct arbiter_fence *f, const struct peer_liveness *other, instant now);
