/* The state of a running schedule. Only the files in sim/schedule use this header. */
#pragma once

#include "schedule/schedule.h"

struct schedule {
        struct world *w;
        struct world_config c;
        uint32_t command_id; /* ID of the last operator command */
        bool lost_state;     /* a node has lost its state; a second loss could affect a majority */
        bool lost_data;      /* a node has lost group0's data, or its records about that data */
        uint32_t faults;
        uint32_t flaps;
        bool maintenance;     /* operators put single groups and nodes in maintenance */
        bool detach;          /* operators detach nodes: havend exits, but the groups keep running */
        bool changes_members; /* the schedule includes membership changes */
        /* Bit mask with the node that was removed from some configuration files, or 0 if there is none. */
        uint64_t removed_node;
};

/* Returns whether this number of nodes, together with the arbiter, is a majority. */
bool schedule_is_quorum(const struct schedule *s, unsigned nodes);
/* Returns the configuration of the simulated cluster. The same options and seed always give the same result.
 * The simulation writes its trace to `trace`, which may be NULL. */
struct world_config schedule_generate_world_config(const struct schedule_options *o, uint64_t seed,
                                                   FILE *trace);
span schedule_min_tuned_timeout(const struct world_config *c);
/* schedule_configure_for_jitter() configures a simulation without faults. schedule_replay_jitter() then
 * replays recorded scheduling delays in it for `length`. */
void schedule_configure_for_jitter(const struct schedule_options *o, struct world_config *c);
void schedule_replay_jitter(struct schedule *s, span length);
/* Injects one random fault. */
void schedule_inject_fault(struct schedule *s);
void schedule_issue_command(struct schedule *s, uint8_t by, enum cluster_command_type kind, uint8_t group,
                            uint8_t node, span duration);

/* Returns the longest time from a power failure until another node begins to start the group. */
span schedule_max_failover_time(const struct schedule *s);

/* Injects one temporary fault of random length into a new cluster. Checks that no group's outage is longer
 * than docs/disturbances.md promises. */
void schedule_check_outage_bound(struct schedule *s);
/* Injects one random short disturbance (disturbance.h). */
void schedule_inject_disturbance(struct schedule *s);
/* Injects one short fault into a healthy cluster. Checks that group0 is not restarted, and that its outage
 * exceeds the fault by at most DISTURBANCE_OUTAGE_MARGIN. */
void schedule_check_short_disturbance(struct schedule *s);
/* Injects failures of starts, checks, interfaces and providers into a healthy cluster, and checks that each
 * group serves whenever a node can run it. */
void schedule_check_availability(struct schedule *s);
