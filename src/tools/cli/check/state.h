/* Warns about the data that a failover or move would lose, in the words of `haven health`. */
#pragma once

#include "api/view.h"
#include "config/config.h"

/* Prints the cluster's problems with the data of the group. */
void cli_warn_about_state(const struct view *v, const char *group);
/* Takes the inventory of the services that this machine has in the configuration, and adds what a running havend has
 * observed, unless `socket` is NULL. */
void cli_check_state(const struct config *c, const char *socket);
