/* Declarations that only ownership.c, ownership_event.c and freeze/park.c share. */
#pragma once

#include "cluster/cluster_internal.h"

/* seconds before a failed stop is retried; an operator may have fixed the cause by then */
#define STOP_RETRY_S 10

static inline const char *group_name_at(const struct cluster *c, uint8_t g)
{
        return c->settings->group[g].name;
}

/* The reason text for stopping a group in a switchover. log_group_stopped() recognizes it by comparing
 * pointers. */
extern const char ownership_switchover_reason[];

/* Records that this node must never again start the group under `epoch` or an earlier epoch (rule 12). */
void ownership_seal_epoch(struct group_ownership *ownership, struct epoch epoch);
