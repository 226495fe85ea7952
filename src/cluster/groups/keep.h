/* Lets a former owner keep its established connections after a switchover (docs/internals/rules.md, rule 50). */
#pragma once

#include "cluster/cluster_internal.h"

/* Returns whether the stop for the handover in `a` may keep connections. */
bool keep_is_allowed(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Ends the kept connections of a group in OWNERSHIP_STOPPING if they are no longer allowed. */
void keep_update_group(struct cluster *c, uint8_t g);
/* Returns whether the local instance of the `everywhere` group `g` must outlast a standby, because it serves the
 * connections of a group that is leaving. */
bool keep_needs_instance(const struct cluster *c, uint8_t g);
