/* Records on which node each group last ran, and with which mirrors (mirror rule M44). Every group has this
 * record, because a mirror can be added to it later. */
#pragma once

#include "cluster/replication/mirror_placement.h"
#include "resource/engine/resource_ops.h"

/* Records that the group runs on this node with these resources. The call is idempotent. */
void mirror_last_use_record(const struct engine_setup *setup, const char *group, struct engine_epoch epoch,
                            struct resource *const *resource, size_t count);
/* Withdraws this node's record, because another node runs the group. That node's own record is not enough, since
 * earlier releases write none. The call is idempotent. */
void mirror_last_use_withdraw(const struct engine_setup *setup, const char *group);
/* Returns the newest record of the group's nodes, as it concerns the mirror of `path`. `group` may be NULL.
 * `continues` is left false. */
struct mirror_last_use mirror_last_use_find(const struct engine_setup *setup,
                                            const struct config_group *group, const char *path);
