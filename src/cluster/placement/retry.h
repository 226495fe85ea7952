/* Retries of a group that has failed on every node that could run it (docs/internals/rules.md, "Recovery").
 *
 * A failure record ranks a node last. If no better node exists, the leader assigns the group to that node
 * again, after a delay. The record remains during the retry, so that every node can tell a retry from a first
 * start. A retry is an ordinary assignment, to which all safety rules apply. */
#pragma once

#include "cluster/cluster_internal.h"

/* Returns whether the group's settings  allow retries. */
bool retry_is_enabled(const struct cluster *c, uint8_t g);
/* Returns whether the node has a failure record for the group, and is not running the group in a retry. `a`
 * may be NULL. */
bool retry_is_node_marked_failed(const struct cluster *c, uint8_t g, const struct assignment *a,
                                 uint8_t node);
/* As retry_is_node_marked_failed(), but a retry counts only when its start has finished. */
bool retry_has_not_recovered(const struct cluster *c, uint8_t g, uint8_t node);
/* Returns whether a node with a failure record may try again now, or holds the group (groups/remedy.h). Only the
 * leader knows the delay. */
bool retry_is_due(const struct cluster *c, uint8_t g, uint8_t node);
/* Returns whether an `everywhere` group lacks instances that only nodes with a failure record can supply. */
bool retry_needs_failed_instances(const struct cluster *c, uint8_t g);

/* Starts the delays over, because the leader has added a failure record for the node. */
void retry_on_new_failure(struct cluster *c, uint8_t g, uint8_t node);
/* Counts an attempt that the leader has ordered on the nodes in the mask `nodes`. */
void retry_on_attempt(struct cluster *c, uint8_t g, uint64_t nodes);
/* Runs the delays, and removes the failure records that no longer apply. */
void retry_update_as_leader(struct cluster *c, uint8_t g, const struct assignment *a);
/* Notes which failure records belong to an earlier definition of the group. Runs on every node. */
void retry_track_definition(struct cluster *c, uint8_t g);
