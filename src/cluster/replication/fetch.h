/* Lets a replica fetch the writes that it lacks from another replica (replication rule K14). */
#pragma once

#include "cluster/cluster_internal.h"

/* Returns the value of `settled` for this node's report (struct replica_report). */
bool replication_is_settled(const struct cluster *c, uint8_t g);
/* Returns the node from which this node is to fetch the writes that it lacks, or NODE_NONE. */
uint8_t replication_choose_source(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Returns true, with the two nodes, if a replica is to fetch the writes that it lacks. */
bool replication_find_fetch(const struct cluster *c, uint8_t g, const struct assignment *a,
                            uint8_t *ret_replica, uint8_t *ret_source);
/* Returns the new synchronous set if a replica has fetched all acknowledged writes, and otherwise 0. */
uint64_t replication_complete_sync_set(const struct cluster *c, uint8_t g, const struct assignment *a);
