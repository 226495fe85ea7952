/* admin.h - haven-core's part in `haven apply`, `haven rotate-key` and `haven report`: it runs haven-admin (admin/admin.h).
 *
 * The TCP port for these commands is closed unless a node has asked for it in the last half minute. That request travels with
 * the heartbeats, so it is authenticated. Connections are accepted only from the addresses of the nodes. A node that has a
 * configuration version runs `haven-admin sync` when it starts, when another node comes online, and until all have the version. */
#pragma once

#include "core/core.h"

void core_admin_open(struct core *core);
void core_admin_close(void);
/* Call this every few seconds. */
void core_admin_look(struct core *core);
/* The request "admin". */
void core_admin_command(struct core *core, const struct request *r, struct api_reply *reply);

/* Adds to the status of this node that its configuration is waiting for `haven confirm`. This is not a problem (problems.h), so
 * that a script can wait for a healthy cluster before it confirms. */
void core_admin_view_self(const struct core *core, instant now, struct view_node *v);

/* For gather.c: whether the next heartbeat to `node` is to ask for its port, and that another node has asked for ours. */
bool core_admin_asks(int node);
void core_admin_asked(struct core *core);

/* Maps each group whose resources a reload would start or stop to the names of those that differ. A new reference. */
json_t *core_admin_changed_resources(const struct config *old, const struct config *fresh);

/* reload.c: answers whether PATH_CANDIDATE could be reloaded, and changes nothing. */
void core_reload_check(struct core *core, span confirm, struct api_reply *reply);
