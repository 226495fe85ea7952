/* The state of this node's copy of a group's replicated data (a database or DRBD device), as
 * resource/types/database/database.c presents it to the rest of haven-core. */
#pragma once

#include "base/instant.h"
#include "database/protocol.h"

#include <stdint.h>

struct replica_view {
        /* True once haven-data has sent a report to this haven-core process. Until then, `status` holds no
         * valid report. */
        bool has_report;
        instant reported_at; /* When the latest report arrived. */
        /* The revision of the cluster's instructions (struct replication_instructions) that haven-data had
         * received when it sent the report `status`. */
        uint32_t revision;
        bool unresponsive; /* The server is suspected of hanging. */
        bool loss_unknown; /* No report has shown yet whether a switchover would lose data. */
        bool is_new;       /* See struct replica_report. */
        /* The supervisor of haven-data, or NULL if this node has no copy of the data. */
        struct data_helper *helper;
        /* The latest report from haven-data. Its node numbers, and the bits of its node masks, are indices
         * into config.node. */
        struct data_observed_state status;
};

/* What the database resource on this node needs to know about the cluster's plans for placing its group. */
struct replica_placement {
        /* If a switchover to this node is in progress and the old primary is still serving, the epoch in
         * which this node will take over. Otherwise zero. */
        struct epoch switchover;
        /* True if the group could run on another node without any restriction. This is computed only during a
         * switchover to this node or while the local server is unresponsive, and is false at other times. */
        bool has_alternative;
        bool primary_is_leaving; /* havend or the server's unit is stopping on the source of `switchover`. */
        bool is_dropped; /* The source of `switchover` asks to remove this replica from the synchronous set. */
        bool stays;      /* A switchover away from this node would lose data. */
};

struct engine;
struct resource;

/* Tells the group's database resource about a pending switchover to this node, and whether another node could
 * run the group. Call this before each engine_set_replication(). */
void engine_set_replica_placement(struct engine *e, int group, const struct replica_placement *placement);
/* Like engine_set_replica_placement(), for a single resource. Does nothing if the resource is not a
 * database. */
void resource_set_replica_placement(struct resource *r, const struct replica_placement *placement);
