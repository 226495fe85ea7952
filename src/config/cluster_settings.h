/* Converts the configuration into the settings of the cluster state machine: nodes, groups, and placement
 * constraints as bit masks instead of names. */
#pragma once

#include "cluster/cluster.h"
#include "config/config.h"

/* Fills the nodes, capacities and groups in `s`; the caller fills the rest. Unknown group names are ignored,
 * because validate/constraints.c reports them. */
void config_to_cluster_settings(const struct config *config, struct cluster_settings *s);
