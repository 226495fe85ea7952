/* Measures how long a database server has been unresponsive or has failed its probe, for resource/types/database/database.c.
 *
 * The measurement adds up the time between calls of hang_detector_tick(), but counts at most one second per
 * call. A pause of the whole machine is therefore not mistaken for a hung server. */
#pragma once

#include "resource/types/database/data_helper.h"
#include "resource/types/database/database.h"

/* Tracks how long a database server, or haven-data, has not responded. Initialize this struct with zeros. */
struct hang_detector {
        instant last_tick;
        span stall_time; /* How long haven-data's health query of the server has gone unanswered or failed. */
        span alternative_time; /* For how much of `stall_time`, up to now, a replica has been able to take over. */
        span serving_time; /* How long the server has been the primary and has passed its probes. */
        char fatal_error
                [DATA_WARNING_SIZE]; /* The error for which the primary was killed; "" once it has worked again. */
        span report_age;             /* The time since haven-data last reported or was started. */
        bool restarted; /* haven-data was restarted for not reporting, and has not reported since. */
};

/* Records that haven-data has sent a status report. Also resets `stall_time` if the report says that the
 * server responds. */
void hang_detector_on_status(struct hang_detector *h, const struct data_observed_state *is);
/* Adds the time since the last call to the durations in `h`. Call this function twice a second. If the
 * primary's haven-data has stopped reporting, this function restarts haven-data once. If the new haven-data
 * does not report either, the cause is a hung disk or server rather than a fault of haven-data. */
void hang_detector_tick(struct hang_detector *h, const struct resource *r, struct data_helper *process,
                        bool has_alternative);
/* Returns the error with which the server has failed its last probe, or NULL. */
const char *hang_detector_probe_error(const struct resource *r);
/* Returns true if the server has been unresponsive for longer than a single slow reply can explain: for half
 * of `hang-timeout`, or 10 seconds at most. */
bool hang_detector_suspects_hang(const struct hang_detector *h, const struct resource *r);
/* Returns true if the server has been unresponsive for as long as the setting `hang-timeout` allows. */
bool hang_detector_has_timed_out(const struct hang_detector *h, const struct resource *r);
/* Returns true if the primary must be killed now, provided that a replica can take over. An error can affect
 * all nodes, so the replica must first have had the time to report the same. An error that affects only a
 * primary does not move the group back and forth. */
bool hang_detector_decide_failover(struct hang_detector *h, const struct resource *r);
/* Raises the problem of a hung or failing server. See `report_problems` in struct resource_ops. */
void hang_detector_report_problems(const struct hang_detector *h, const struct resource *r,
                                   const struct problem_sink *to);
/* Returns true if the probe's error is known to end with a restart of the server. */
bool hang_detector_needs_restart(const struct resource *r);
