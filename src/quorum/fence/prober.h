/* Periodic readiness checks of the fence devices, run by haven-core.
 *
 * This node queries each device about each online node that it might have to fence. A query never switches
 * anything. Queries to one device run one at a time, because many devices accept only one session. All
 * queries are canceled when real fencing begins. */
#pragma once

#include "quorum/fence/fencer.h"
#include "quorum/fence/credential_cache.h"
#include "base/problem/problem.h"

struct prober;

struct prober_view {
        const struct config *config;
        uint64_t targets; /* a bit for each other node that is online */
        bool fencing;     /* some node is being fenced */
};

/* `known` must outlive the prober. Returns NULL if out of memory. */
struct prober *prober_new(uv_loop_t *loop, const struct known *known);
void prober_free(struct prober *p);
/* Kills the running queries. They are repeated later. */
void prober_yield(struct prober *p);
/* Starts the queries that are due, and reports the results. `pill` is NULL if this node cannot write poison
 * pills. */
void prober_run(struct prober *p, const struct prober_view *view, const struct fencer_pill *pill,
                const struct problem_sink *to);

/* Runs the readiness checks of the fence devices, and reports their problems to `to`. This is prober_run()
 * for the prober that belongs to the fencer. Defined in fencer.c. */
void fencer_problems(struct fencer *f, struct prober_view view, const struct problem_sink *to);
