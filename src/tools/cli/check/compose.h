/* The part of `haven check` and `haven apply` that examines compose projects. */
#pragma once

#include "tools/cli/check/obstacles.h"

/* Returns true, with the reason in `text`, if the project could not start on this machine even after `haven copy`. */
bool cli_find_compose_obstacle(const struct config_resource *r, char text[static OBSTACLE_TEXT_SIZE]);
/* Prints the services and paths of the node's projects, and warns on stderr about data that nothing replicates. */
void cli_check_compose_projects(const struct config *c, int self);
