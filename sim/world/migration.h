/* Simulates the live migration of group0, whose resource is a guest that a hypervisor runs. */
#pragma once

#include "world/world_internal.h"

static inline bool guest_is(const struct world *w, uint8_t g)
{
        return w->config.migrates && g == 0;
}

void guest_act(struct world *w, struct machine *m, const struct cluster_action *a);
void guest_happens(struct world *w, const struct happening *h);
/* Starts the guest on the node, unless it is already running there. */
void guest_start(struct world *w, struct machine *m);
/* Checks whether the guest is running, as a health check or a new core does, and restarts it if that is
 * allowed. Returns false if the group has to stop. */
bool guest_recover(struct world *w, struct machine *m);
/* Kills the agent's migrate_to action. */
void guest_kill_agent(struct machine *m);
/* Stops the guest on the node, which also aborts any transfer from or to the node. */
void guest_stop(struct world *w, struct machine *m);
