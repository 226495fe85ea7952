/* Generates the simulated cluster for a random fault schedule. The seed and the command-line options
 * determine the nodes, groups, arbiter, timing and failure rates. schedule.c then runs the schedule on that
 * cluster. */
#include "schedule/schedule_internal.h"

#include "world/arbiter_model.h"

#include "quorum/disk/format.h"

static const struct arbiter_model *choose_arbiter(const struct schedule_options *o, uint64_t seed)
{
        size_t n = arbiter_model_count();

        if (!o->every_arbiter)
                return o->arbiter;
        return seed % (n + 1) == n ? nullptr : arbiter_model_at(seed % (n + 1));
}

/* Chooses the number of nodes. Small clusters are more likely, because the cost grows with the number of node
 * pairs. */
static uint8_t choose_node_count(const struct schedule_options *o, uint64_t chance)
{
        uint64_t sizes = (uint64_t)o->nodes_max - o->nodes_min + 1, minimum = sizes;

        for (int i = 0; i < 3; i++) {
                minimum = chance % 101 % sizes < minimum ? chance % 101 % sizes : minimum;
                chance /= 101;
        }
        return (uint8_t)((uint64_t)o->nodes_min + minimum);
}

/* Returns whether the cluster can have replicated data. A weak arbiter rules this out, because it can give
 * both sides of a partition a quorum, and both would acknowledge writes. */
static bool supports_replication(const struct world_config *c)
{
        return !c->exclusive_data &&
               (c->nodes % 2 || !c->arbiter || c->arbiter->type == CLUSTER_ARBITER_STRONG);
}

/* Returns the shortest failure timeout that automatic tuning may choose, by the same rules as
 * config_min_failure_timeout(). Replicated data, fencing, watchdogs and some arbiters require 500 ms. Without
 * these, half of the seeds use 60 ms instead of the default limit. */
span schedule_min_tuned_timeout(const struct world_config *c)
{
        bool slow = c->replicated || c->fence || c->watchdog.us || c->arbiter == &arbiter_disk ||
                    c->arbiter == &arbiter_etcd || c->arbiter == &arbiter_fence ||
                    arbiter_model_is_changing(c->arbiter);

        return slow ? span_ms(500) : c->seed % 2 ? TUNING_TIMEOUT_MIN_AT_10_HZ : span_ms(60);
}

static void adjust_constraints(const struct schedule_options *o, uint64_t kind, struct world_config *c)
{
        /* Drop the capacity and `apart` constraints, which could keep the database off the only node with
         * up-to-date data. */
        if (c->replicated)
                c->constraints &= CONSTRAINT_SAME_NODE | CONSTRAINT_AFTER;
        if (o->dependents && c->everywhere)
                c->policy.instances = (uint8_t)(1 + kind / 59 % 2);
        else if (o->dependents && c->groups == 3)
                c->constraints |= CONSTRAINT_AFTER | CONSTRAINT_RESTART;
}

struct world_config schedule_generate_world_config(const struct schedule_options *o, uint64_t seed,
                                                   FILE *trace)
{
        /* Hash the seed, so that the choices derived from `kind` do not correlate with those derived from
         * `seed % n`. */
        uint64_t kind = seed * 0x9e3779b97f4a7c15ULL >> 20;
        bool fast = kind % 16 == 3;
        struct world_config c = {
                .seed = seed,
                .nodes = choose_node_count(o, kind),
                .groups = (uint8_t)(1 + kind % 3),
                .links = (uint8_t)(1 + kind / 3 % 3),
                .arbiter = choose_arbiter(o, seed),
                .heartbeat = span_ms(fast ? 20 : 100),
                .dead = span_ms(fast ? 100 : 500),
                .delay_min = span_us(50),
                .delay_max = span_us(kind % 5 == 0 && !fast ? 30000 : 400),
                .loss = kind % 7 == 0 ? 0.2 : 0.001,
                .duplicate = 0.01,
                .late = kind % 11 == 0 ? 0.01 : 0,
                .keep_for_replay = kind % 3 == 0,
                .save_min = span_us(200),
                .save_max = span_ms(fast            ? 2
                                    : kind % 13 < 4 ? 30
                                                    : 5),
                .start_max = span_ms(kind % 4 == 0 ? 800 : 20),
                .stop_max = span_us(kind % 4 == 0 && !fast ? 20000 : 2000),
                .start_fails = kind % 6 == 0 ? 0.1 : 0,
                .drift = 0.01,
                .exclusive_data = o->data,
                .migrates = o->migration,
                .fence = o->data && seed % 2,
                .fence_reboots = seed % 8 < 4,
                .fence_fails = seed % 16 < 8 ? 0.2 : 0,
                .watchdog = o->data && seed % 4 > 1 ? span_ms(2000) : SPAN_ZERO,
                .trace = trace,
        };

        /* Some arbiter disks are slow, and have their own failure timeout. */
        if (c.arbiter == &arbiter_disk && kind % 5 < 3)
                c.arbiter_dead = span_ms(kind % 5 ? 3000 : 1000);
        if (c.arbiter == &arbiter_fence) {
                c.nodes = 2;
                c.fence = true;
        }
        if ((c.arbiter == &arbiter_disk || arbiter_model_is_changing(c.arbiter)) && c.nodes > DISK_NODES_MAX)
                c.nodes = DISK_NODES_MAX; /* the disk area has no room for more nodes */
        /* Placement constraints need at least three nodes, so that two survivors can run all groups. */
        if (c.groups == 3 && c.nodes >= 3 && !c.exclusive_data)
                c.constraints = kind / 7 % 16;
        c.everywhere = c.groups > 1 && !c.constraints && kind / 17 % 3 == 0;
        c.replicated = supports_replication(&c) && (o->copies || kind / 19 % 3 == 0);
        c.slow_databases = c.replicated && kind / 23 % 4 == 0;
        if (c.replicated && o->replicas && c.nodes > 2) {
                *(kind / 47 % 2 ? &c.asynchronous : &c.never_promoted) = 1ULL << (c.nodes - 1);
                c.strict = kind / 53 % 2;
                c.one_sync_replica = kind / 79 % 2;
                if (c.one_sync_replica && c.nodes == 3)
                        c.asynchronous = c.never_promoted = 0; /* leave two replicas for the one role */
        }
        c.old_release = c.replicated && kind / 29 % 8 == 0 ? kind / 31 : 0;
        if (kind / 37 % 4 == 0 && c.arbiter != &arbiter_fence) {
                /* Use short measurement periods, so that the heartbeat timing changes often. */
                c.tuning_round = span_ms(50);
                c.tuning_min_dead = schedule_min_tuned_timeout(&c);
                c.tuning_by_default = kind / 43 % 2;
                /* Limit the packet loss. The tuning's measurement periods are too short here to measure a
                 * link's loss rate, and with a weak arbiter, a few lost heartbeats would cause split
                 * brain. */
                if (c.arbiter && c.arbiter->type == CLUSTER_ARBITER_WEAK && c.loss > 0.02)
                        c.loss = 0.02;
        }
        if (o->freeze) {
                c.freeze_timeout = span_s(kind / 61 % 4 ? 45 : 2);
                c.start_min = span_ms(kind / 67 % 2 ? 1500 : 0);
                c.uses_epoch = kind / 71 % 4 == 0;
                c.initial_variant = c.replicated && kind / 73 % 2; /* group0 does not fail back */
        }
        if (!c.replicated && !c.exclusive_data && kind / 79 % 3 == 0)
                c.policy.keep_connections = span_s(2);
        c.failures_persist = o->recovery;
        c.remote_start = o->recovery && kind / 83 % 3 == 0;
        c.storage = o->recovery && kind / 89 % 3 == 0;
        c.old_release = o->recovery ? 0 : c.old_release;
        c.locks = kind / 41 % 4 == 0;
        adjust_constraints(o, kind, &c);
        if (c.replicated && c.arbiter && c.arbiter->type == CLUSTER_ARBITER_WEAK)
                /* Removing a node could make the number of nodes even. The weak arbiter would then get a
                 * vote, which is unsafe with replicated data. */
                c.arbiter = nullptr;
        return c;
}
