/* Lets the target replica of a switchover catch up while the primary is still serving.
 *
 * The target node reports that it is ready to take over only when haven-data has seen the replica apply
 * changes without much lag, and the replica has a copy of each failover slot. If the replica does not catch up in time, the target node declines the group
 * (rule 16), which cancels the switchover. Until the replica has caught up, a failover then chooses this node
 * only if no better node is available. The exception is a group that no other node can run: its switchover
 * continues although the replica is lagging, but waits for the slots unless the primary is being stopped. A replica
 * that has stopped replicating declines even then. */
#pragma once

#include "resource/engine/resource_ops.h"
#include "resource/types/database/database.h"

/* The progress of a switchover to this node's replica. Initialize this struct with zeros. */
struct replica_switchover {
        struct epoch epoch; /* The epoch of the switchover to this node, if there is one. */
        instant since;
        bool caught_up;          /* The replica has caught up, or the switchover proceeds regardless. */
        bool waits_for_slots;    /* The time limit has passed and no longer applies. */
        bool primary_is_waiting; /* The old primary keeps serving until this replica has caught up. */
};

void replica_switchover_set_placement(struct replica_switchover *s,
                                      const struct replica_placement *placement);
/* Implements `delays_switchover` of struct resource_ops. */
struct wait replica_switchover_wait(struct replica_switchover *s, const struct resource *r,
                                    const struct replica_placement *placement);
/* Checks whether the replica has caught up or has run out of time. Call this function after each report from
 * haven-data, and twice a second. Afterward, the caller must send RESOURCE_EV_REPLICA_STATUS, so that a group
 * that is waiting for the replica checks again. */
void replica_switchover_check_catch_up(struct replica_switchover *s, struct resource *r,
                                       const struct replica_placement *placement);
/* Raises the problems of a lagging replica and of a waiting switchover. See `report_problems` in struct resource_ops. */
void replica_switchover_report_problems(const struct replica_switchover *s, const struct resource *r,
                                        const struct problem_sink *to);
