/* Runs haven-inspect (monitor/inspect/inspect.h), exchanges the resulting descriptions with the other nodes,
 * and raises its findings as problems. */
#pragma once

#include "base/child/child.h"
#include "base/json.h"
#include "base/problem/transfer.h"
#include "daemon/core/core.h"
#include "net/address/mac.h"

/* Returns 0 or -ENOMEM. */
int core_inspection_open(struct core *core);
void core_inspection_close(struct core *core);
/* Discards the description of a node that is offline or has restarted. */
void core_inspection_reset_peer(struct core *core, int node);
/* These functions write and read the descriptions that are attached to heartbeats. core_inspection_write()
 * returns false if there is nothing to send. */
bool core_inspection_write(struct core *core, int node, struct writer *w);
void core_inspection_read(struct core *core, int node, struct reader *r);
/* Starts haven-inspect. `on_exit` passes the descriptor to core_inspection_take_reply(). Returns 0 or a negative
 * errno. */
[[nodiscard]] int core_inspection_start_helper(struct core *core, const json_t *request,
                                               void (*on_exit)(void *core, int status),
                                               struct child **ret_child, int *ret_reply_fd);
/* Closes the descriptor. Returns the reply, or NULL if haven-inspect has failed. */
json_t *core_inspection_take_reply(int *fd, int status);
/* Returns the latest reply of haven-inspect, or NULL. */
const json_t *core_inspection_reply(const struct core *core);
bool core_inspection_node_answers_ping(const struct core *core, int node);
/* Returns the name of the node that has this MAC address and answers a ping, but sends no heartbeats; or "". */
const char *core_inspection_find_silent_node(const struct core *core, struct mac mac);

/* Returns the node on which the group is running, or -1. */
int core_group_running_node(const struct core *core, int group, instant now);
/* Returns whether this node might have to start the group. */
bool core_is_standby_for(const struct core *core, int group);

/* standby_checks.c */
/* Returns the IP address that a network check connects to. The family is 0 if there is none. */
struct ip core_check_target(const struct config_check *check);
