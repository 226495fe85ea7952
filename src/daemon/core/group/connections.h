/* Runs haven-tcp, which tracks the TCP connections of virtual IPs and resets them after a failover
 * (docs/internals/connections.md). Nothing in haven-core waits for that process, which exits when haven-core has. */
#pragma once

#include "base/bytes.h"
#include "base/problem/problem.h"
#include "daemon/core/core.h"

/* Must be called before the first update, and whenever the keys change. */
void core_connections_set_keys(struct core *core, const struct keyring *keys);
/* Starts, replaces or stops haven-tcp as the configuration requires, and tells it the state of the groups. */
void core_connections_update(struct core *core);
void core_connections_raise_problems(struct core *core, const struct problem_sink *to);

/* These functions write and read the post with which a node says that it runs haven-tcp. Only such a node gets
 * messages, because an earlier release would report them as invalid heartbeats. The first function returns false
 * if no post is due. */
bool core_connections_write_post(struct core *core, int node, struct writer *w);
void core_connections_read_post(int node, struct reader *r);

/* Returns whether any `notify` program is running. Defined in notify.c. */
bool core_notify_is_running(const struct core *core);
