/* Storage fencing, in which each node must first enable its own access to the storage (unfencing). Provides
 * the reservation keys, and validates these fence sections. */
#pragma once

#include "config/config.h"
#include "config/parser/syntax_tree.h"

#define UNFENCE_KEY_SIZE 24

/* Returns true if the agent works with SCSI persistent reservations. */
bool config_fence_uses_reservations(const struct config_fence *f);
/* Returns the node's reservation key, which may point into `generated`. Returns NULL if the section lacks a
 * key and none can be generated. */
const char *config_reservation_key(const struct config *c, const struct config_fence *f, int node,
                                   char generated[static UNFENCE_KEY_SIZE]);
/* Returns true if the node has to unfence itself with this device. */
bool config_unfence_is_required(const struct config_fence *f, int node);
/* Returns true if a device of this fencing level cuts the node's power. */
bool config_fence_level_cuts_power(const struct config *c, int level, int node);
/* Returns true if one of the node's fencing levels relies on storage fencing (`unfence = yes`) and has no
 * device that cuts the power. The node can then count as fenced while it is still running. */
bool config_fences_storage_only(const struct config *c, int node);
/* Returns true if one of the node's fencing levels only disconnects the node and does not cut its power.
 * Unlike config_fences_storage_only(), this also covers devices without `unfence`, such as one that disables
 * a switch port. */
bool config_fence_only_isolates(const struct config *c, int node);
/* Returns a hash of the settings in `f` that determine the node's access to the storage. When the hash
 * changes, the node must unfence itself again. */
uint32_t config_unfence_digest(const struct config *c, const struct config_fence *f, int node);

void config_validate_unfence(struct config_tree *t, const struct config *c);
