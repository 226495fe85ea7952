/* Periodic readiness checks of the fence devices, run by haven-core.
 *
 * This node queries each device about each online node that it might have to fence. A query never switches
 * anything. Queries to one device run one at a time, because many devices accept only one session. All
 * queries are canceled when real fencing begins. */
#pragma once

#include "base/problem/problem.h"
#include "quorum/fence/credential_cache.h"
#include "quorum/fence/fencer.h"

struct fence_prober;

struct fence_prober_input {
        const struct config *config;
        /* The nodes that this node might have to fence: one bit for each other node that is online. */
        uint64_t targets;
        bool fencing; /* some node is being fenced */
};

/* Creates the state for the periodic checks of the fence devices. The credential cache `known` must outlive
 * it. Returns NULL if out of memory. */
struct fence_prober *fence_prober_new(uv_loop_t *loop, const struct fence_cache *known);
void fence_prober_free(struct fence_prober *p);
/* Kills the fence agents that are running for periodic checks. Those checks are repeated later. */
void fence_prober_cancel_queries(struct fence_prober *p);
/* Starts the periodic queries of fence devices that are due, and reports failures as problems to `to`. `pill`
 * is NULL if this node cannot write poison pills. */
void fence_prober_run(struct fence_prober *p, const struct fence_prober_input *view,
                      const struct fencer_pill_params *pill, const struct problem_sink *to);

/* Runs the readiness checks of the fence devices, and reports their problems to `to`. This is
 * fence_prober_run() for the prober that belongs to the fencer. Defined in fencer.c. */
void fencer_report_problems(struct fencer *f, struct fence_prober_input view, const struct problem_sink *to);
