/* Compares two configurations, to tell the operator what a reload would change, and to let haven-core
 * recreate only the changed parts. */
#pragma once

#include "config/config.h"

#include <stdio.h>

bool config_resource_equal(const struct config_resource *a, const struct config_resource *b);

/* Writes one line for each difference, such as "group web: failback auto -> manual". Returns the number of
 * differences. */
int config_diff(const struct config *old, const struct config *fresh, FILE *to);

/* Returns the number of added and removed nodes. Writes one line for each unless `to` is NULL. */
int config_diff_membership(const struct config *old, const struct config *fresh, FILE *to);
/* Returns true if the nodes that are in both configurations have the same heartbeat links in both. */
bool config_links_equal(const struct config *old, const struct config *fresh);
/* Returns true if `self` and `node` can communicate over `link` regardless of which of the two configurations
 * each of them uses. The nodes must be numbered alike in both. */
bool config_link_is_unchanged(const struct config *old, const struct config *fresh, int link, int self,
                              int node);

/* Returns true if a running cluster can reload `fresh`. Reports each change that requires a restart
 * instead. */
bool config_can_reload(const struct config *old, const struct config *fresh, config_error_fn *on_error,
                       void *user);
