/* Storage fencing, in which each node must first enable its own access to the storage (unfencing). Provides
 * the reservation keys, and validates these fence sections. */
#pragma once

#include "config/config.h"
#include "config/tree.h"

#define UNFENCE_KEY 24

/* Returns the value of `name` in a list of NAME=VALUE entries, or NULL. */
const char *fence_entry(char *const *entries, const char *name);
/* Returns true if the agent works with SCSI persistent reservations. */
bool fence_uses_reservations(const struct config_fence *f);
/* Returns the node's reservation key, which may point into `generated`. Returns NULL if the section lacks a
 * key and none can be generated. */
const char *unfence_key(const struct config *c, const struct config_fence *f, int node,
                        char generated[static UNFENCE_KEY]);
/* Returns true if the node has to unfence itself with this device. */
bool unfence_applies(const struct config_fence *f, int node);
/* Returns true if the node can count as fenced although it has only lost its access to the storage. */
bool unfence_leaves_running(const struct config *c, int node);
/* As unfence_leaves_running(), but also for a device that disables a switch port and has no unfencing. */
bool fence_only_isolates(const struct config *c, int node);
/* Returns a digest that changes whenever the node has to repeat the unfencing. */
uint32_t unfence_digest(const struct config *c, const struct config_fence *f, int node);

void judge_unfence(struct tree *t, const struct config *c);
