/* The texts and codes that explain the results of placement (placement/placement.h). */
#include "cluster/placement/placement.h"

static const char *const eligibility_texts[] = {
        [ELIGIBILITY_OK] = "eligible",
        [ELIGIBILITY_OFFLINE] = "offline",
        [ELIGIBILITY_LEAVING] = "shutting down",
        [ELIGIBILITY_STANDBY] = "in standby",
        [ELIGIBILITY_MAINTENANCE] = "in maintenance",
        [ELIGIBILITY_NO_VOTE] =
                "cannot vote, because its state file is missing or invalid, or it has not finished joining the cluster",
        [ELIGIBILITY_UNCONFIGURED] = "the group is not in that node's configuration",
        [ELIGIBILITY_FAILED] = "the group failed there",
        [ELIGIBILITY_RETRY] = "the group failed there",
        [ELIGIBILITY_STOPPED] =
                "the group failed on another node and stays stopped (setting 'on-failure = stop')",
        [ELIGIBILITY_COMPANION_FAILED] =
                "another group, which must run on the same node as this group, has failed there",
        [ELIGIBILITY_NOT_LISTED] = "not in the group's list of nodes",
        [ELIGIBILITY_ADDRESS_CONFLICT] = "another host uses the group's IP address",
        [ELIGIBILITY_DEGRADED] =
                "less suitable than the other nodes (for example, a check is failing or the database disk is full); run 'haven explain' on that node for the reason",
        [ELIGIBILITY_NOT_READY] =
                "not ready; its network (carrier, interface or own IP address) is missing, or its data is not up to date",
        [ELIGIBILITY_PARTIAL] =
                "not ready for some of the group's addresses, whose interface or carrier is missing",
        [ELIGIBILITY_OUT_OF_SYNC] = "its copy of the data is not in sync",
        [ELIGIBILITY_PROBING_DATA] = "has not reported the state of its data yet",
        [ELIGIBILITY_PRIMARY_EXITED] = "the database server has just exited or become read-only on that node",
        [ELIGIBILITY_NEVER_PROMOTED] = "its replica is configured as asynchronous, delayed or never-promote",
};

static const char *const reason_texts[] = {
        [PLACEMENT_DISABLED] = "stopped by an operator",
        [PLACEMENT_DEPENDENCY_STOPPED] = "a group that this group depends on was stopped by an operator",
        [PLACEMENT_EVERYWHERE] = "the group runs on all of its configured nodes",
        [PLACEMENT_SUSPENDED] = "the group is not started, stopped or moved during maintenance",
        [PLACEMENT_MANUAL_MOVE] = "moved there by an operator",
        [PLACEMENT_FAILBACK] = "failback to the preferred node",
        [PLACEMENT_STAYS] = "the group stays on its current node, which is still eligible",
        [PLACEMENT_PREFERRED] = "the first eligible node in order of preference",
        [PLACEMENT_DISPLACES_OTHERS] =
                "the first eligible node; groups of lower priority are moved off that node to make room",
        [PLACEMENT_MAKES_ROOM] = "the group makes room for one that can run nowhere else",
        [PLACEMENT_DEGRADED_NODE] =
                "no healthy node can run the group, so a node with a known problem was chosen",
        [PLACEMENT_PARTIAL] =
                "no node has the interfaces of all addresses, so the best node serves those that it can",
        [PLACEMENT_RETRY] = "the group has failed there before, but no better node can run it",
        [PLACEMENT_NO_NODE_READY] =
                "no node is ready yet; the group starts on the first node that becomes ready",
        [PLACEMENT_NO_CAPACITY] = "no eligible node has capacity for it",
        [PLACEMENT_NO_ELIGIBLE_NODE] = "no node can run the group",
        [PLACEMENT_RESUME_FROZEN] = "that node can resume the frozen group",
        [PLACEMENT_LOCK_REQUESTED] = "a program on that node requested the lock",
};

const char *eligibility_text(enum eligibility p)
{
        return eligibility_texts[p];
}

enum reason_code eligibility_code(enum eligibility p)
{
        static const enum reason_code codes[] = {
                [ELIGIBILITY_OK] = CODE_ELIGIBLE,
                [ELIGIBILITY_OFFLINE] = CODE_NODE_OFFLINE,
                [ELIGIBILITY_LEAVING] = CODE_NODE_LEAVING,
                [ELIGIBILITY_STANDBY] = CODE_NODE_STANDBY,
                [ELIGIBILITY_MAINTENANCE] = CODE_NODE_MAINTENANCE,
                [ELIGIBILITY_NO_VOTE] = CODE_NODE_NO_VOTE,
                [ELIGIBILITY_UNCONFIGURED] = CODE_GROUP_NOT_CONFIGURED,
                [ELIGIBILITY_FAILED] = CODE_MARKED_FAILED,
                [ELIGIBILITY_RETRY] = CODE_MARKED_FAILED,
                [ELIGIBILITY_STOPPED] = CODE_MARKED_FAILED,
                [ELIGIBILITY_COMPANION_FAILED] = CODE_COMPANION_FAILED,
                [ELIGIBILITY_NOT_LISTED] = CODE_NODE_NOT_LISTED,
                [ELIGIBILITY_ADDRESS_CONFLICT] = CODE_ADDRESS_CONFLICT,
                [ELIGIBILITY_DEGRADED] = CODE_NODE_DEGRADED,
                [ELIGIBILITY_NOT_READY] = CODE_NODE_NOT_READY,
                [ELIGIBILITY_PARTIAL] = CODE_NODE_NOT_READY,
                [ELIGIBILITY_OUT_OF_SYNC] = CODE_REPLICA_OUT_OF_SYNC,
                [ELIGIBILITY_PROBING_DATA] = CODE_WAITING_FOR_DATA_REPORT,
                [ELIGIBILITY_PRIMARY_EXITED] = CODE_PRIMARY_EXITED,
                [ELIGIBILITY_NEVER_PROMOTED] = CODE_REPLICA_NEVER_PROMOTED,
        };

        return codes[p];
}

const char *placement_reason_text(enum placement_reason r)
{
        return reason_texts[r];
}
