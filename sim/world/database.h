/* Simulated databases. For each group with replicated data, every node has an engine with a copy of the data.
 * The model includes haven-data, the process that connects the engine to the core. An engine keeps running
 * regardless of the core, the supervisor and the lease. The model checks that no failover loses a write that
 * was acknowledged to a client (I6). */
#pragma once

#include "world/world_internal.h"

/* Returns whether group `g` has replicated data. */
static inline bool engine_has(const struct world *w, uint8_t g)
{
        return g < w->config.copies;
}

void engines_begin(struct world *w);
void engines_end(struct world *w);

/* Sends the core's current instructions to the node's engines, which receive them after a delay. Called after
 * each step of the core. */
void engine_told(struct world *w, struct machine *m);
void engine_on_turn(struct world *w, const struct happening *h);
void engine_on_confirm(struct world *w, const struct happening *h);
void engine_on_report(struct world *w, const struct happening *h);

/* engine_lead() asks the engine to become the primary when the core starts or adopts the group.
 * engine_leave() withdraws that request when the core stops the group. */
void engine_lead(struct world *w, struct machine *m, uint8_t g, struct epoch epoch);
void engine_leave(struct world *w, struct machine *m, uint8_t g);
/* Completes the stop of the group, after which the engine accepts no more writes. */
void engine_stopped(struct world *w, struct machine *m, uint8_t g);
/* Erases the node's records about its data, as `haven init` does. */
void engine_forget(struct world *w, uint8_t node);
/* Records the synchronous set of `d`, which is a node's newest replicated state. If `committed` is newer than
 * any committed version seen so far, checks I6 for the synchronous set of that version. */
void engines_documented(struct world *w, const struct document *d, struct version committed);
/* Stops the engines of a machine that has lost power. */
void engine_power_off(struct world *w, struct machine *m);
