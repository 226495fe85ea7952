/* Handles `haven detach`, which makes havend exit while the node's groups keep running (safety rule 39). */
#pragma once

#include "daemon/core/core.h"

#include <stdio.h>

/* Handles `haven detach`. Refuses if the node's resources need havend, and otherwise asks the cluster for
 * permission. `reply` is answered when the decision is known. */
void core_detach_command(struct core *core, struct api_reply *reply);
/* Answers a pending `haven detach` once the cluster state machine has decided. Called after each event. */
void core_detach_update(struct core *core);
/* Completes `haven detach`. Makes the virtual IPs permanent, so that they do not expire without havend,
 * notifies the supervisor, and stops the event loop. Called when the node has told its peers that it is
 * exiting. */
void core_detach_exit(struct core *core);
/* Returns false, and prints the reason to `to`, if the configuration `fresh` would let this node start
 * resources that may be running on a detached node, that is, a node where `haven detach` has left them
 * running without havend. */
bool core_detach_allows_reload(const struct core *core, const struct config *fresh, FILE *to);
/* Returns why `node` must not be fenced now, or NULL if it may be. */
const char *core_detach_forbids_fencing(const struct core *core, int node);
