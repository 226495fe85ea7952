/* Declarations that only ownership.c, ownership_event.c and freeze/park.c share. */
#pragma once

#include "cluster/cluster_internal.h"

/* seconds before a failed stop is retried; an operator may have fixed the cause by then */
#define STOP_RETRY_S 10

static inline const char *group_name_at(const struct cluster *c, uint8_t g)
{
        return c->settings->group[g].name;
}

/* The reason for a stop in a switchover. It is recognized by its address. */
extern const char ownership_switchover_reason[];

/* Records that `epoch` and all earlier ones are never started again (rule 12). */
void ownership_seal_epoch(struct group_ownership *t, struct epoch epoch);
