/* Assigns the numeric IDs by which haven-checker and the saved check results identify health checks. */
#pragma once

#include "config/config.h"

/* Gives each check of a group or a node a unique `id` from 1 to INT32_MAX. The ID is derived from the names
 * of the check and of its group or node, so that a check's result can be found again after a reload or a
 * restart of haven-core, even if other checks were added. */
void config_assign_check_ids(struct config *c);
