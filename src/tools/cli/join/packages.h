/* Gives a joining node the packages of the inviting node's services.
 *
 * The packages are {NAME: {need, is_automatic}}. `need` is "own" for a package that contains a service, "used" for one
 * that the inventory names, and "extra" for a library or tool that an administrator has installed. */
#pragma once

#include "config/config.h"

#include <jansson.h>

/* Adds a package, unless it belongs to the machine, as a kernel or a network manager does. */
void join_add_package(json_t *packages, const char *name, const char *need);
/* Adds the packages that the resources need and the extra ones, and sets `is_automatic`. */
void join_complete_packages(json_t *packages, const struct config *c);

/* Returns the packages that this machine lacks. */
json_t *join_list_missing_packages(const json_t *packages);
/* Installs them without starting a unit, and without removing another package. Adds those that this machine's sources do
 * not offer to the set `unavailable`. Prints errors. */
bool join_install_packages(const json_t *missing, json_t *unavailable);
/* Installs what the resources need on this machine, such as drbd-utils. Prints errors. */
bool join_install_resource_packages(const struct config *planned);
