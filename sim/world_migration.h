/* world_migration.h - live migration of group0, whose resource is a guest that a hypervisor runs. */
#pragma once

#include "world_inside.h"

static inline bool guest_is(const struct world *w, uint8_t g)
{
        return w->config.migrates && g == 0;
}

void guest_act(struct world *w, struct machine *m, const struct cluster_action *a);
void guest_happens(struct world *w, const struct happening *h);
/* The node starts the guest, unless it is running there. */
void guest_start(struct world *w, struct machine *m);
/* The node's health check, or a new core, finds out whether the guest is running. Returns false if the group has to stop. */
bool guest_recover(struct world *w, struct machine *m);
/* The agent's migrate_to is killed. */
void guest_kill_agent(struct machine *m);
/* The guest is stopped on that node, which also breaks the transfers from and to it. */
void guest_stop(struct world *w, struct machine *m);
