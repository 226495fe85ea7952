/* Determines which groups the cluster leaves alone because a group or a node is in maintenance.
 *
 * Such a group is called suspended: the leader does not start, stop or move it, not even when its node fails.
 * The group still needs its node's lease, so no safety rule depends on maintenance. Maintenance of the whole
 * cluster (document.maintenance) is separate.
 *
 * The groups of a detached node are suspended too. For them, suspension is necessary for safety, because they
 * run without a lease (rule 39 and detach.h). */
#pragma once

#include "cluster/cluster.h"

struct suspension {
        enum { SUSPENSION_NONE, SUSPENSION_GROUP, SUSPENSION_NODE, SUSPENSION_DETACHED } cause;
        uint8_t index; /* of the group or node that is in maintenance */
};

/* Returns the cause for which group `g` is suspended (not started, stopped or moved by the leader), or
 * SUSPENSION_NONE. A group is suspended if it is in maintenance, or if its node is in maintenance or
 * detached. It is also suspended if it must run on the same node as a suspended group that is assigned to a
 * node. */
struct suspension maintenance_suspension_cause(const struct cluster_settings *s, const struct document *d,
                                               uint8_t g);
/* Returns a mask in which bit i is set if group i is suspended, that is, left alone because of maintenance or
 * a detached node. */
uint64_t maintenance_suspended_groups(const struct cluster_settings *s, const struct document *d);
/* Returns whether the group has been in maintenance from the beginning (setting `initial-state`). haven did
 * not start any running resources of such a group, so havend does not clean them up when it starts. */
bool maintenance_was_never_managed(const struct cluster_group *group, const struct document *d);
/* As document_add_group(), but a new entry gets the state that the setting `initial-state` names. */
struct assignment *maintenance_add_group(struct document *d, const struct cluster_group *group);
/* Returns whether any group, resource or node is in maintenance, or a node is detached. */
bool maintenance_any_active(const struct document *d);
