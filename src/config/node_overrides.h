/* The settings that describe how one node differs from the others: `local-address` for a node behind 1:1 NAT,
 * and `interfaces` for its interface names. */
#pragma once

#include "config/schema/schema.h"

extern const struct value_type value_type_interface_names, value_type_gate_patterns;

/* Returns the local address that corresponds to `ip`, an address at which other nodes reach the node. The
 * result is `ip` itself, unless the node is behind NAT. Returns NULL if `ip` is NULL. */
const struct ip *config_local_ip(const struct config_node *n, const struct ip *ip);
/* Like config_link_ip(), but returns the address that the node's sockets bind to. */
const struct ip *config_link_local_ip(const struct config *c, int link, int node);
/* Like config_node_ip(), but returns the address that the node's sockets bind to. */
const struct ip *config_node_local_ip(const struct config_node *n);

/* Returns the node's own name for the interface that the configuration calls `name`. */
const char *config_local_interface(const struct config_node *n, const char *name);
/* Replaces the interface names in all resources and checks with the names that these interfaces have on the
 * node `node` (setting `interfaces`), if there is such a node. `c->text` and the digests do not change. Call
 * this function at most once for a configuration. */
void config_apply_interface_names(struct config *c, const char *node);

/* Validates the node settings `local-address` and `interfaces`. Called by config_validate(). */
void config_validate_node_overrides(struct config_tree *t, const struct config *c);
