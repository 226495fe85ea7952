/* Recognizes peers whose release is too old to form a cluster with this one (docs/internals/rules.md, rule 27). */
#pragma once

#include "cluster/cluster.h"

#define OLDEST_PEER_RELEASE "0.6.0"
#define UPGRADE_STEP                                                                                         \
        "upgrade through " OLDEST_PEER_RELEASE ", or stop havend on all nodes, upgrade them, and start them"

/* Returns whether the node is online, and its release is too old for this node or for the cluster's feature level. */
bool old_peers_is_too_old(const struct cluster *c, uint8_t node);
/* Returns whether the node has announced a feature level below `level`. */
bool old_peers_lacks_feature(const struct cluster *c, uint8_t node, uint8_t level);
/* Returns whether this node must neither start a group nor change its replicated data yet, because it might
 * refuse a peer. */
bool old_peers_must_wait(const struct cluster *c);
/* Returns whether this node leaves the cluster because of an old peer. havend must then stay stopped. */
bool old_peers_has_refused(const struct cluster *c);

/* For the state machine: */
void old_peers_update(struct cluster *c);
