/* Explains to the operator why a planned operation is refused. */
#pragma once

#include "cluster/placement/planned.h"
#include "daemon/core/core.h"

#define OUTAGE_TEXT_SIZE 768

/* Writes which group would stop, and why. `node` is the node that the command names. Returns false if there is
 * no obstacle. */
bool core_describe_outage(const struct core *core, struct planned_obstacle obstacle, uint8_t node, char *text,
                          size_t size);
/* Does the same for a user who may give commands, and therefore may see the name of any file. */
bool core_describe_refusal(const struct core *core, struct planned_obstacle obstacle, uint8_t node,
                           char *text, size_t size);
/* Returns why the node would not get the group. `c` and its settings `s` may be a preview (cluster/preview.h).
 * `is_target`: placement has chosen the node. */
const char *core_describe_node_obstacle(const struct core *core, const struct cluster *c,
                                        const struct cluster_settings *s, uint8_t group, uint8_t node,
                                        bool is_target, char buffer[static CLUSTER_TEXT_SIZE]);
