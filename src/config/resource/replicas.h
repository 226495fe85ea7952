/* The database settings that make a node's replica asynchronous, delayed or never promoted. */
#pragma once

#include "config/config.h"
#include "config/schema/schema.h"

/* Value types for `asynchronous`, `delay` and `never-promote`. They fill the array `replica` in the settings of
 * a database, and print nothing when the setting has its default value. */
extern const struct value_type value_type_asynchronous, value_type_delays, value_type_never_promote;

/* Returns the effective settings for one node. A delayed replica is asynchronous, and an asynchronous one is
 * never promoted. All members are zero for an ordinary replica. */
struct config_replica config_replica_for_node(const struct config_resource *database, const char *node);
