/* Finds what would keep a resource from starting on this machine. `haven check` warns about such an obstacle,
 * and `haven apply` refuses a change that has one on every node. Each search returns true if there is an
 * obstacle, and describes it in `text`. */
#pragma once

#include "config/config.h"

#include <jansson.h>

#define OBSTACLE_TEXT_SIZE 512

/* Looks for the resource's network interface and disk. The subnet of an address is examined only with
 * `is_node`, which means that this machine has the network of the node `n`. */
bool cli_find_missing_device(const struct config_node *n, const struct config_group *g,
                             const struct config_resource *r, bool is_node,
                             char text[static OBSTACLE_TEXT_SIZE]);
/* Asks systemd for the unit of a service. Unless `ret_properties` is NULL, it receives a new object with Type, Wants and
 * ExecStart, which is empty if systemd does not run. */
bool cli_find_missing_unit(const struct config_resource *r, json_t **ret_properties,
                           char text[static OBSTACLE_TEXT_SIZE]);
/* Returns true if `address` is assigned to an interface of this machine. */
bool cli_is_local_address(const struct ip *address);

/* Warns if this server's present address is about to become the virtual IP `r`. */
void cli_check_source_address(const struct config_node *n, const struct config_group *g,
                              const struct config_resource *r);
/* The part of cli_find_missing_device() for a volume. */
bool cli_find_volume_obstacle(const struct config_resource *r, char text[static OBSTACLE_TEXT_SIZE]);
/* Looks for a path that a volume would refuse, because the path would lose its encryption or its quotas. Finds nothing for
 * another type of resource, or without root's privileges. */
bool cli_find_lost_protection(const struct config_resource *r, char text[static OBSTACLE_TEXT_SIZE]);
/* These two functions need neither a configuration nor DRBD's tools. */
bool cli_kernel_supports_volumes(void);
bool cli_can_move_into_volume(const char *path);
