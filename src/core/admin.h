/* The part of haven-core that supports `haven apply`, `haven rotate-key` and `haven report`. The work is done
 * by the helper haven-admin (admin/admin.h), which haven-core starts.
 *
 * The TCP port for these commands is closed unless a node has asked for it in the last 30 seconds. That
 * request is sent with the heartbeats, so it is authenticated. Connections are accepted only from the
 * addresses of the nodes. A node that has a configuration version runs `haven-admin sync` when it starts and
 * when another node comes online, and repeats the run until all nodes have the version. */
#pragma once

#include "core/core.h"

void core_admin_open(struct core *core);
void core_admin_close(void);
/* Closes the port when it is no longer requested, and starts `haven-admin sync` if that is due. Must be
 * called every few seconds. */
void core_admin_look(struct core *core);
/* Handles the control socket request "admin", and answers `reply`. */
void core_admin_command(struct core *core, const struct request *r, struct api_reply *reply);

/* Adds to the status of this node that its configuration is waiting for `haven confirm`. This is not a problem (problems.h), so
 * that a script can wait for a healthy cluster before it confirms. */
void core_admin_view_self(const struct core *core, instant now, struct view_node *v);

/* Returns whether the next heartbeat to `node` must ask that node to open its port. A result of true counts
 * as one transmission of the request. Called by gather.c. */
bool core_admin_asks(int node);
/* Opens this node's port for 30 seconds, because a node has asked for it. Does nothing with `apply = no`. */
void core_admin_asked(struct core *core);

/* Returns a JSON object that maps each group whose resources a reload would start or stop to the names of the
 * resources that differ. The caller owns the reference. */
json_t *core_admin_changed_resources(const struct config *old, const struct config *fresh);

/* Tests whether the file PATH_CANDIDATE could be reloaded, and answers `reply`. Changes nothing. Defined in
 * reload.c. */
void core_reload_check(struct core *core, span confirm, struct api_reply *reply);
