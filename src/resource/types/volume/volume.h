/* What the resource engine needs to know about a `volume` resource. */
#pragma once

#include "resource/engine/resource_ops.h"

/* Tells a volume that a reload has added it to a group that this node runs in `epoch`. In that epoch, the volume
 * counts as started at once, and the services keep running on their own directories while it is set up. */
void volume_join_running_group(struct resource *r, struct engine_epoch epoch);
const struct replica_view *volume_get_replica_view(const struct resource *r);
