/* Explains to the operator why a planned operation is refused. */
#pragma once

#include "cluster/placement/planned.h"
#include "daemon/core/core.h"

#define OUTAGE_TEXT_SIZE 768

/* Writes which group would stop, and why. `node` is the node that the command names. Returns false if there is
 * no obstacle. */
bool core_describe_outage(const struct core *core, struct planned_obstacle obstacle, uint8_t node, char *text,
                          size_t size);
