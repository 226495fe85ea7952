/* Measures how long a database server has been unresponsive, for resource/types/database/database.c.
 *
 * The measurement adds up the time between calls of copy_hang_count(), but counts at most one second per
 * call. A pause of the whole machine is therefore not mistaken for a hung server. */
#pragma once

#include "resource/types/database/database.h"
#include "resource/types/database/data_helper.h"

/* Initialize this struct with zeros. */
struct copy_hang {
        instant counted;
        span stalled;   /* How long haven-data has reported that its probe gets no reply. */
        span silent;    /* The time since haven-data last reported or was started. */
        bool restarted; /* haven-data was restarted for not reporting, and has not reported since. */
};

/* Updates the measurement. Call it for each report of haven-data. */
void copy_hang_report(struct copy_hang *h, const struct data_is *is);
/* Adds the time since the last call to the measurement. Call this function twice a second. If the primary's
 * haven-data has stopped reporting, this function restarts haven-data once. If the new haven-data does not
 * report either, the cause is a hung disk or server rather than a fault of haven-data. */
void copy_hang_count(struct copy_hang *h, const struct resource *r, struct copy_process *process);
/* Returns true if the server has been unresponsive for longer than a single slow reply can explain: for half
 * of `hang-timeout`, or 10 seconds at most. */
bool copy_hang_is_suspected(const struct copy_hang *h, const struct resource *r);
/* Returns true if the server has been unresponsive for as long as the setting `hang-timeout` allows. */
bool copy_hang_has_expired(const struct copy_hang *h, const struct resource *r);
/* Raises the problem of a hung server. See `readiness` in struct kind. */
void copy_hang_problems(const struct copy_hang *h, const struct resource *r, const struct problem_sink *to);
