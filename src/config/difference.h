/* difference.h - what a reload would change, for people and for those who change only that. */
#pragma once

#include "config/config.h"

#include <stdio.h>

bool config_resource_equal(const struct config_resource *a, const struct config_resource *b);
bool config_group_equal(const struct config *a, const struct config_group *x, const struct config *b,
                        const struct config_group *y);

/* Writes a line for each difference ("group web: failback auto -> manual") and returns how many there are. */
int config_difference(const struct config *old, const struct config *fresh, FILE *to);

/* How many nodes come or go; with a line for each, unless `to` is NULL. */
int config_nodes_difference(const struct config *old, const struct config *fresh, FILE *to);
/* Whether all nodes that are in both hear each other by the same means. */
bool config_links_equal(const struct config *old, const struct config *fresh);
/* Whether these two hear each other by this link whichever of the files each of them has. The nodes of both
 * are numbered alike. */
bool config_link_stays(const struct config *old, const struct config *fresh, int link, int self, int node);

/* Whether a running cluster can take it; reports each thing that needs a restart instead. */
bool config_reload_possible(const struct config *old, const struct config *fresh,
                            config_mistake_fn *on_mistake, void *user);
