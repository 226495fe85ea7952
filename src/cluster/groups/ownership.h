/* Declarations that only ownership.c, ownership_event.c and freeze/park.c share. */
#pragma once

#include "cluster/cluster_internal.h"

/* seconds before a failed stop is retried; an operator may have fixed the cause by then */
#define STUCK_RETRY_S 10

static inline const char *name_of(const struct cluster *c, uint8_t g)
{
        return c->settings->group[g].name;
}

/* The reason for a stop in a switchover. It is recognized by its address. */
extern const char tenure_moving_away[];

/* Records that `epoch` and all earlier ones are never started again (rule 12). */
void tenure_seal(struct tenure *t, struct epoch epoch);
