/* Measures how long a durable write to the data's disk takes, so that the cluster can compare the nodes (replication rule
 * K17). A child process makes the writes, because they can take any time. */
#pragma once

#include "database/engine.h"

/* Sets d->observed.write_ms. Call this after the engine's inspect(). */
void data_disk_speed_update(struct data_context *d);
