/* The state of a running schedule. Only the files schedule*.c use this header. */
#pragma once

#include "schedule/schedule.h"

struct schedule {
        struct world *w;
        struct world_config c;
        uint32_t id;               /* ID of the last operator command */
        bool lost_state;           /* a node has lost its state; a second loss could affect a majority */
        bool lost_copy;            /* a node has lost group0's data, or its records about that data */
        bool restore[WORLD_NODES]; /* the node's state was restored, and needs `haven init --force` */
        uint32_t faults;
        uint32_t flaps;
        bool maintenance; /* operators put single groups and nodes in maintenance */
        bool detach;      /* as in struct schedule_options */
        bool members;     /* the schedule includes membership changes */
        uint64_t out;     /* bit of the node that some configurations omit; 0: none */
};

/* Returns whether this number of nodes, together with the arbiter, is a majority. */
bool schedule_suffices(const struct schedule *s, unsigned nodes);
span schedule_pace_least(const struct world_config *c);
/* schedule_jitter_config() sets up a world without faults. schedule_jitter() then replays recorded scheduling
 * delays in it for `length`. */
void schedule_jitter_config(const struct schedule_options *o, struct world_config *c);
void schedule_jitter(struct schedule *s, span length);
/* Injects one random fault. */
void schedule_fault(struct schedule *s);
void schedule_order(struct schedule *s, uint8_t by, enum order_kind kind, uint8_t group, uint8_t node,
                    span lasts);

/* Returns the longest time from a power failure until another node begins to start the group. */
span schedule_takeover_bound(const struct schedule *s);

/* Checks in a new cluster that a disturbance of any length costs no more than docs/disturbances.md promises. */
void schedule_check_bound(struct schedule *s);
/* Injects one random short disturbance (disturbance.h). */
void schedule_disturb(struct schedule *s);
/* Checks in a healthy cluster that a random disturbance costs at most its length plus DISTURBANCE_EXTRA. */
void schedule_check_disturbance(struct schedule *s);
