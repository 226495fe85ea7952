/* Raises the problems of a database or DRBD device on this node, based on the reports of haven-data. */
#pragma once

#include "resource/types/database/database.h"
#include "resource/engine/resource_ops.h"

/* Initialize this struct with zeros. */
struct copy_health {
        /* The time of haven-data's last report. Before the first report, the time at which copy_problems()
         * was first called. */
        instant reported;
        /* The time since which the running server has not answered haven-data's queries; zero while it
         * answers. */
        instant unasked;
        /* The times of the first and the latest report in the current series of failure reports; zero if the
         * server is not failing. */
        instant first_failed, last_failed;
        char failure[DATA_TEXT]; /* The message of the last failure report. */
};

/* Updates `h`. Call it for each report of haven-data. */
void copy_health_update(struct copy_health *h, const struct data_want *want, const struct data_is *is);
/* Raises the current problems. See `readiness` in struct kind. */
void copy_problems(struct copy_health *h, const struct resource *r, const struct data_want *want,
                   const struct problem_sink *to);
