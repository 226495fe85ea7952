/* Raises the problems of a database or DRBD device on this node, based on the reports of haven-data. */
#pragma once

#include "resource/copy.h"
#include "resource/kind.h"

/* Initialize this struct with zeros. */
struct copy_health {
        /* The time of the last report; before any report, that of the first readiness pass. */
        instant reported;
        instant unasked; /* Since when the running server has not answered queries; zero if it answers. */
        instant first_failed, last_failed; /* The current series of failure reports; zero if there is none. */
        char failure[DATA_TEXT];           /* The message of the last failure report. */
};

/* Updates `h`. Call it for each report of haven-data. */
void copy_health_update(struct copy_health *h, const struct data_want *want, const struct data_is *is);
/* Raises the current problems. See `readiness` in struct kind. */
void copy_problems(struct copy_health *h, const struct resource *r, const struct data_want *want,
                   const struct problem_sink *to);
