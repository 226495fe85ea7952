/* Simulated databases. For each group with replicated data, every node has a database server (the engine)
 * with a copy of the data. The model includes haven-data, the process that connects the engine to the core.
 * An engine keeps running regardless of the core, the supervisor and the lease. The model checks that no
 * failover loses a write that was acknowledged to a client (invariant I6). */
#pragma once

#include "world/world_internal.h"

/* Returns whether group `g` has replicated data. */
static inline bool sim_db_is_replicated(const struct world *w, uint8_t g)
{
        return g < w->config.replicated;
}

void sim_db_create_all(struct world *w);
void sim_db_destroy_all(struct world *w);

/* Sends haven-core's current replication instructions to the node's databases, which receive them after a
 * delay. Called after each step of the node's state machine. */
void sim_db_send_instructions(struct world *w, struct machine *m);
void sim_db_on_tick(struct world *w, const struct sim_event *event);
void sim_db_on_replica_confirmation(struct world *w, const struct sim_event *event);
void sim_db_deliver_status_report(struct world *w, const struct sim_event *event);

/* sim_db_request_promotion() asks the node's database to become the primary when the core starts or adopts
 * the group. sim_db_request_demotion() withdraws that request when the core stops the group. */
void sim_db_request_promotion(struct world *w, struct machine *m, uint8_t g, struct epoch epoch);
void sim_db_request_demotion(struct world *w, struct machine *m, uint8_t g);
/* Completes the stop of the group, after which the node's database accepts no more writes. */
void sim_db_on_group_stopped(struct world *w, struct machine *m, uint8_t g);
/* Erases what the node has recorded about its databases (data marker, last primary and last epoch), as
 * `haven init` does. The data itself remains. */
void sim_db_erase_node_records(struct world *w, uint8_t node);
/* Records the synchronous set of `d`, which is a node's newest replicated state. If `committed` is newer than
 * any committed version seen so far, checks that the synchronous replicas of that version have all
 * acknowledged writes (invariant I6). */
void sim_db_record_sync_sets(struct world *w, const struct document *d, struct version committed);
/* Stops the databases of a machine that has lost power. */
void sim_db_power_off(struct world *w, struct machine *m);
