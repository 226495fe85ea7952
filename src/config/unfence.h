/* unfence.h - fence sections for storage that each node has to be admitted to: reservation keys, and their validation. */
#pragma once

#include "config/config.h"
#include "config/tree.h"

#define UNFENCE_KEY 24

/* The value of NAME in a list of NAME=VALUE entries, or NULL. */
const char *fence_entry(char *const *entries, const char *name);
/* Whether the agent works with SCSI persistent reservations. */
bool fence_uses_reservations(const struct config_fence *f);
/* The node's reservation key, which may be stored in `generated`; NULL if the section lacks it. */
const char *unfence_key(const struct config *c, const struct config_fence *f, int node,
                        char generated[static UNFENCE_KEY]);
/* Whether the node has to unfence itself with this device. */
bool unfence_applies(const struct config_fence *f, int node);
/* Whether the node can count as fenced although it has only lost its access to the storage. */
bool unfence_leaves_running(const struct config *c, int node);
/* As unfence_leaves_running(), but also for a device that disables a switch port and has no unfencing. */
bool fence_only_isolates(const struct config *c, int node);
/* Changes when the node has to repeat the unfencing. */
uint32_t unfence_digest(const struct config *c, const struct config_fence *f, int node);

void judge_unfence(struct tree *t, const struct config *c);
