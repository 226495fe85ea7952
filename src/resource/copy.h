/* The state of this node's copy of a group's replicated data (a database or DRBD device), as copy.c presents
 * it to the rest of haven-core. */
#pragma once

#include "base/instant.h"
#include "data/talk.h"

#include <stdbool.h>
#include <stdint.h>

struct copy_view {
        /* haven-data has reported since this haven-core started; otherwise the report is invalid. */
        bool heard;
        instant heard_at;             /* When the latest report arrived. */
        uint32_t revision;            /* The revision of struct cluster_copies to which `is` responds. */
        bool unresponsive;            /* The server is suspected of hanging. */
        struct copy_process *process; /* NULL if this node has no copy. */
        struct data_is is; /* The latest report; node masks and indices are those of the configuration. */
};

/* The results of placement that affect this node's copy. */
struct copy_placement {
        struct epoch
                /* The epoch in which this node takes over from a primary that is still serving, if any. */
                switchover;
        /* Another node is fully eligible. Set only during a switchover or for an unresponsive server. */
        bool alternative;
};

struct engine;
struct resource;

/* Passes the placement to the group's replicated resource. Call it before each engine_copies(). */
void engine_copy_place(struct engine *e, int group, const struct copy_placement *placement);
/* Passes the placement to one resource. Does nothing if the resource is not a database. */
void resource_copy_place(struct resource *r, const struct copy_placement *placement);
