/* schedule_inside.h - a schedule at work; for the files schedule*.c only. */
#pragma once

#include "schedule.h"

struct schedule {
        struct world *w;
        struct world_config c;
        uint32_t id;               /* of operators' orders */
        bool lost_state;           /* somebody's: the second loss could be a majority's */
        bool lost_copy;            /* the same of group0's data */
        bool restore[WORLD_NODES]; /* its disk is an old copy: wants `haven init --force` */
        uint32_t faults;
        uint32_t flaps;
        bool maintenance; /* as in struct schedule_options */
        bool detach;      /* likewise */
        bool members;     /* they change */
        uint64_t out;     /* whom the files of some leave out */
};

/* Whether so many nodes and the arbiter are a majority. */
bool schedule_suffices(const struct schedule *s, unsigned nodes);
span schedule_pace_least(const struct world_config *c);
/* Machines that wake late, for so long. */
void schedule_jitter_config(const struct schedule_options *o, struct world_config *c);
void schedule_jitter(struct schedule *s, span length);
/* Something goes wrong, by chance. */
void schedule_fault(struct schedule *s);
void schedule_order(struct schedule *s, uint8_t by, enum order_kind kind, uint8_t group, uint8_t node,
                    span lasts);
