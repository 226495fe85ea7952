/* Lets the target replica of a switchover catch up while the primary is still serving.
 *
 * The target reports that it is ready only when haven-data has seen the replica apply changes promptly. If
 * that takes too long, the target declines the group (rule 16). It then remains a last resort for a failover
 * until it has caught up. */
#pragma once

#include "resource/copy.h"
#include "resource/kind.h"

/* Initialize this struct with zeros. */
struct copy_switchover {
        struct epoch epoch; /* The epoch of the switchover to this node, if there is one. */
        instant since;
        bool caught_up; /* The replica has caught up, or the switchover proceeds regardless. */
        bool delays;    /* The primary is waiting for this node. */
};

void copy_switchover_place(struct copy_switchover *s, const struct copy_placement *placement);
/* Returns true if the primary must keep serving. See `catches_up` in struct kind. */
bool copy_switchover_delays(struct copy_switchover *s);
/* Checks whether the replica has caught up or has run out of time. Call it after each report, and twice a
 * second. Afterward, the caller must make the group continue. */
void copy_switchover_step(struct copy_switchover *s, struct resource *r,
                          const struct copy_placement *placement);
/* Raises the problem of a lagging replica. See `readiness` in struct kind. */
void copy_switchover_problems(const struct resource *r, const struct problem_sink *to);
