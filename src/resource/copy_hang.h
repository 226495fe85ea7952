/* Measures how long a database server has been unresponsive, for copy.c.
 *
 * Time is counted in short steps. A delayed step counts for at most one second, so that a pause of the whole
 * machine is not mistaken for a hung server. */
#pragma once

#include "resource/copy.h"
#include "resource/copy_process.h"

/* Initialize this struct with zeros. */
struct copy_hang {
        instant counted;
        span stalled;   /* How long haven-data has reported that its probe gets no reply. */
        span silent;    /* The time since haven-data last reported or was started. */
        bool restarted; /* haven-data was restarted for not reporting, and has not reported since. */
};

/* Updates the measurement. Call it for each report of haven-data. */
void copy_hang_report(struct copy_hang *h, const struct data_is *is);
/* Advances the measurement. Call it twice a second. If the primary's haven-data has stopped reporting, this
 * function restarts it, to distinguish a failure of the helper from a hung disk. */
void copy_hang_count(struct copy_hang *h, const struct resource *r, struct copy_process *process);
/* Returns true if the stall has lasted too long to be a single slow reply. */
bool copy_hang_is_suspected(const struct copy_hang *h, const struct resource *r);
/* Returns true if the stall has lasted for `hang-timeout`. */
bool copy_hang_has_expired(const struct copy_hang *h, const struct resource *r);
/* Raises the problem of a hung server. See `readiness` in struct kind. */
void copy_hang_problems(const struct copy_hang *h, const struct resource *r, const struct problem_sink *to);
