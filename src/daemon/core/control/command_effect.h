/* Determines whether an operator's command would change anything, so that the response can say so. */
#pragma once

#include "cluster/cluster.h"

/* Returns true if the replicated state already matches what the command requests. A command that sets a time
 * limit always counts as a change. */
bool core_command_is_noop(const struct document *d, const struct cluster_command *o);
