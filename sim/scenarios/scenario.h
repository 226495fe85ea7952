/* Types and helper functions for writing scenarios. Only the scenario files use this header. Before a
 * scenario begins, the cluster has settled, normally with group0 on node 0 and group1 on node 1. */
#pragma once

#include "world/world.h"

/* Seeds per scenario. They spread a fault over the heartbeat interval in steps that are small enough to hit
 * races, which last 5 to 20 ms. */
#define STAGE_SEEDS 25

struct stage {
        struct world *w;
        uint64_t seed;
        char failure[256]; /* the first failed expectation; "" if none */
};

struct scenario {
        const char *name;
        const char *about;
        struct world_config config; /* unset fields get the defaults of quiet_network() */
        void (*play)(struct stage *s);
};

/* The scenario tables, one per file. Each table ends with an entry whose name is NULL. */
extern const struct scenario scenarios_rules[], scenarios_strong[], scenarios_pair[], scenarios_operate[],
        scenarios_fence[], scenarios_witness[], scenarios_members[], scenarios_disk[], scenarios_many[],
        scenarios_moves[], scenarios_owner[], scenarios_leases[], scenarios_documents[], scenarios_arbiter[],
        scenarios_etcd[], scenarios_not_yet[], scenarios_memory[], scenarios_late[], scenarios_pace[],
        scenarios_restart_cost[], scenarios_copies[], scenarios_replaced[], scenarios_replicas[],
        scenarios_locks[], scenarios_dependents[], scenarios_detach[], scenarios_maintenance[],
        scenarios_migration[], scenarios_freeze[];

/* Records a failure unless `ok` is true. Only the first failure is reported, and the scenario continues. */
void expect(struct stage *s, bool ok, const char *format, ...) __attribute__((format(printf, 3, 4)));
void expect_holder(struct stage *s, uint8_t group, uint8_t node);
void expect_settles(struct stage *s, span within);
void expect_unheld_at_most(struct stage *s, uint8_t group, span most);
/* Expects that `story`, a result of world_story(), contains `text`. */
void expect_told(struct stage *s, const char *story, const char *text);

/* Runs for a fraction of `length` that depends on the seed, so that the seeds cover the whole interval. */
void stage_wait_some(struct stage *s, span length);
void stage_run(struct stage *s, span length);
void stage_move(struct stage *s, uint8_t group, uint8_t node);
void stage_order(struct stage *s, enum order_kind kind, uint8_t group, uint8_t node, span lasts);
/* Cuts or restores all links in one direction. */
void stage_cut_way(struct stage *s, uint8_t from, uint8_t to, bool cut);
uint8_t stage_other(const struct stage *s, uint8_t node); /* returns a node other than `node` */
