/* Simulates the live migration of group0, whose resource is a guest that a hypervisor runs. */
#pragma once

#include "world/world_internal.h"

static inline bool is_guest_group(const struct world *w, uint8_t g)
{
        return w->config.migrates && g == 0;
}

void sim_guest_run_action(struct world *w, struct machine *m, const struct cluster_action *a);
void sim_guest_on_event(struct world *w, const struct sim_event *event);
/* Starts the guest on the node, unless it is already running there. */
void sim_guest_start(struct world *w, struct machine *m);
/* Checks whether the guest is running, as a health check or a restarted haven-core does, and restarts it if
 * that is allowed. Returns false if the group has to stop. */
bool sim_guest_check_and_restart(struct world *w, struct machine *m);
/* Kills the resource agent's migrate_to action. */
void sim_guest_kill_agent(struct machine *m);
/* Stops the guest on the node, which also aborts any transfer from or to the node. */
void sim_guest_stop(struct world *w, struct machine *m);
