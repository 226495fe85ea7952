/* The part of haven-core that supports `haven apply`, `haven rotate-key` and `haven report`. The work is done
 * by the helper haven-admin (tools/admin/admin.h), which haven-core starts.
 *
 * These commands reach other nodes through a TCP port. A node keeps this port closed unless some node has
 * asked it to open the port in the last 30 seconds. The request to open the port is sent with the heartbeats,
 * so it is authenticated. Connections are accepted only from the addresses of the nodes.
 *
 * A configuration that `haven apply` has distributed is called a version. A node that has a version runs
 * `haven-admin sync` to pass it on to the other nodes. It does so when it starts and when another node comes
 * online, and it repeats the run until all nodes have the version. */
#pragma once

#include "daemon/core/core.h"

void core_admin_open(struct core *core);
void core_admin_close(void);
/* Does this module's periodic work: closes the TCP port if no node has asked for it in the last 30 seconds,
 * and starts `haven-admin sync` if a run is due. Must be called every few seconds. */
void core_admin_tick(struct core *core);
/* Handles the control socket request "admin", which supports `haven apply`, and answers `reply`. The
 * operations are "check" (test a proposed configuration), "listen" (open the TCP port on all nodes) and
 * "sync" (distribute the configuration), as well as "record-arbiter", "witness-keys" and "origin". */
void core_admin_handle_request(struct core *core, const struct request *r, struct api_reply *reply);

/* If a new configuration is waiting for `haven confirm`, appends the remaining time to this node's status
 * text in `v`. The wait is deliberately not listed as a problem (problems/problems.h). That would make the
 * cluster count as unhealthy, so a script that waits for a healthy cluster before it confirms would never
 * confirm. */
void core_admin_show_confirm_deadline(const struct core *core, instant now, struct view_node *v);

/* Returns whether the next heartbeat to `node` must ask that node to open its TCP port for `haven apply`. The
 * request is sent a fixed number of times, and each result of true uses up one of them. Called by
 * status/gather_events.c. */
bool core_admin_take_listen_request(int node);
/* Opens this node's TCP port for `haven apply` for 30 seconds, because a node has asked for that. Does
 * nothing if the configuration has `apply = no`. */
void core_admin_open_port(struct core *core);

/* Lists the resources that a reload from `old` to `fresh` would start or stop. Returns a JSON object that
 * maps each affected group to the names of those resources. The caller owns the reference. */
json_t *core_admin_changed_resources(const struct config *old, const struct config *fresh);

/* Tests whether a reload would accept the proposed configuration in the file PATH_CANDIDATE_CONFIG, and sends
 * the result to `reply`. Changes nothing. Defined in reload.c. */
void core_reload_dry_run(struct core *core, span confirm, struct api_reply *reply);
/* Records a reload in the event log, with the first lines of `changes`, and with the version and its author if
 * haven-admin has announced them. With NULL, only discards that announcement. */
void core_admin_log_reload(struct core *core, const char *changes);
