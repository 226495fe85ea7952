/* Types and helper functions for writing scenarios. Only the scenario files use this header. Before a
 * scenario begins, the cluster has settled, normally with group0 on node 0 and group1 on node 1. */
#pragma once

#include "world/world.h"

/* Seeds per scenario. They spread a fault over the heartbeat interval in steps that are small enough to hit
 * races, which last 5 to 20 ms. */
#define SCENARIO_SEED_COUNT 25

struct scenario_context {
        struct world *w;
        uint64_t seed;
        char failure[256]; /* the first failed expectation; "" if none */
};

struct scenario {
        const char *name;
        const char *description;
        struct world_config config; /* unset fields get the defaults of config_with_defaults() */
        void (*run)(struct scenario_context *s);
};

/* The scenario tables, one per file. Each table ends with an entry whose name is NULL. */
extern const struct scenario scenarios_safety_rules[], scenarios_majority[], scenarios_weak_arbiter[],
        scenarios_operations[], scenarios_fencing[], scenarios_witness[], scenarios_membership[],
        scenarios_disk_arbiter[], scenarios_large_cluster[], scenarios_placement[], scenarios_ownership[],
        scenarios_leases[], scenarios_kept_connections[], scenarios_commits[], scenarios_strong_arbiter[],
        scenarios_etcd_arbiter[], scenarios_prerequisites[], scenarios_disk_full[], scenarios_slow_actions[],
        scenarios_tuning[], scenarios_restart_cost[], scenarios_replication[], scenarios_data_restore[],
        scenarios_replica_modes[], scenarios_locks[], scenarios_group_policies[], scenarios_detach[],
        scenarios_maintenance[], scenarios_migration[], scenarios_freeze[], scenarios_mirrors[],
        scenarios_recovery[], scenarios_forced_quorum[], scenarios_planned[], scenarios_owner_history[],
        scenarios_reverts[], scenarios_old_peers[];

/* Records a failure unless `ok` is true. Only the first failure is reported, and the scenario continues. */
void scenario_expect(struct scenario_context *s, bool ok, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
void scenario_expect_holder(struct scenario_context *s, uint8_t group, uint8_t node);
/* Expects that the group is running, and on a node other than `node`. */
void scenario_expect_other_holder(struct scenario_context *s, uint8_t group, uint8_t node);
void scenario_expect_settled_within(struct scenario_context *s, span within);
void scenario_expect_max_outage(struct scenario_context *s, uint8_t group, span maximum);
/* Expects that `description`, a result of world_drain_log(), contains `text`. */
void scenario_expect_logged(struct scenario_context *s, const char *description, const char *text);

/* Runs for a fraction of `length` that depends on the seed, so that the seeds cover the whole interval. */
void scenario_run_for_fraction_of(struct scenario_context *s, span length);
void scenario_run_for(struct scenario_context *s, span length);
void scenario_move_group(struct scenario_context *s, uint8_t group, uint8_t node);
void scenario_issue_command(struct scenario_context *s, enum cluster_command_type kind, uint8_t group,
                            uint8_t node, span lasts);
/* Cuts or restores all links in one direction. */
void scenario_cut_one_way(struct scenario_context *s, uint8_t from, uint8_t to, bool cut);
/* returns a node other than `node` */
uint8_t scenario_other_node(const struct scenario_context *s, uint8_t node);
