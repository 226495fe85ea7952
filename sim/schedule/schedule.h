/* Random fault schedules. From one seed, a schedule generates a cluster, its network and a sequence of
 * faults, and checks the invariants (see world/world.h) against the resulting run. main.c runs one schedule
 * per seed.
 *
 * A schedule has these phases:
 *
 *  0. With `freeze`, one disturbance hits the healthy cluster, and the resulting outage is checked (outage_bound.c).
 *     With `recovery`, the groups themselves fail, and must serve whenever a node can run them (availability.c).
 *  1. Many faults occur together. Throughout, no group may have two owners (invariant I1), no term may have two leaders
 *     (I3), and no node may send too many messages.
 *  2. The surviving nodes must recover alone, and then all nodes must recover after a repair (I2).
 *  3. With every eighth seed, a phase without faults follows, in which no group may move. An owner then loses
 *     power, and the failover time is measured. The node's return must not disturb any group (I4, I5). */
#pragma once

#include "world/world.h"

struct schedule_options {
        int nodes_min, nodes_max;            /* range of cluster sizes, from which the seed chooses */
        const struct arbiter_model *arbiter; /* NULL: no arbiter */
        bool every_arbiter;                  /* the seed chooses the arbiter */
        bool data;                           /* the groups have exclusive data */
        bool copies;                         /* group0 has replicated data wherever that is possible */
        bool replicas;    /* include asynchronous replicas, never-promoted replicas and strict mode */
        bool recovery;    /* groups fail on all nodes at once, and must return without `haven clear` */
        bool dependents;  /* include the settings `restart-with` or `instances` */
        bool migration;   /* group0 is migrated live frequently */
        bool detach;      /* operators detach nodes */
        bool trial_only;  /* with `freeze` or `recovery`: run only phase 0 */
        bool freeze;      /* groups are frozen when the lease ends, and short disturbances are frequent */
        bool maintenance; /* operators put single groups and nodes in maintenance */
        bool jitter;      /* no faults, but recorded scheduling delays (jitter_traces.h) */
        bool fixed;       /* with `jitter`: fixed timing instead of automatic tuning */
        bool quiet;       /* one hour without faults, to measure the simulator's speed */
};

struct schedule_result {
        bool failed;
        bool violated[VIOLATION_COUNT];
        char text[320]; /* description of the first violation */
        uint8_t nodes;
        const char *arbiter;
        int64_t virtual_us;
        uint64_t steps;
        uint32_t moves;
        uint32_t failovers;
        bool tolerated_split;       /* a split brain occurred that a weak arbiter cannot prevent */
        int64_t tolerated_split_us; /* duration of the longest such split brain */
        int64_t failover_us;        /* the measured failover time; -1: not measured */
        uint32_t max_message_rate;
        uint32_t needless_moves;    /* with --jitter: how often a group changed its node */
        int64_t needless_outage_us; /* with --jitter: total time that groups had no holder */
        int64_t dead_us;            /* the failure timeout in effect at the end */
};

/* Runs the schedule for `seed`. Writes a detailed trace to `trace`, unless it is NULL. */
struct schedule_result schedule_run(const struct schedule_options *o, uint64_t seed, FILE *trace);
