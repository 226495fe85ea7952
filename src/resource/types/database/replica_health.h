/* Raises the problems of a database or DRBD device on this node, based on the reports of haven-data. */
#pragma once

#include "resource/engine/resource_ops.h"
#include "resource/types/database/database.h"

/* Tracks whether the local database server keeps failing or does not answer. Initialize this struct with
 * zeros. */
struct replica_health {
        instant suspended_since; /* 0 unless the primary is suspended. */
        instant starting_since;  /* 0 unless a server process is starting. */
        /* The time of haven-data's last report. Before the first report, the time at which
         * replica_health_report_problems() was first called. */
        instant reported_at;
        /* The time since which the running server has not answered haven-data's queries; zero while it
         * answers. */
        instant unresponsive_since;
        uint64_t awaited; /* The replicas for which the primary's commits waited when it last answered. */
        /* The times of the first and the latest report in the current series of failure reports; zero if the
         * server is not failing. */
        instant first_failed, last_failed;
        char failure[DATA_TEXT_SIZE]; /* The message of the last failure report. */
        /* The primary's last known warnings of data that a switchover would lose. */
        char loss[DATA_WARNING_COUNT][DATA_WARNING_SIZE];
};

/* Updates the failure and response times in `h`. Call it for each status report of haven-data. */
void replica_health_update(struct replica_health *h, const struct data_desired_state *want,
                           const struct data_observed_state *is);
/* Updates `h->loss`. Returns false if the report does not show these warnings, as during a restart of the server. */
bool replica_health_update_losses(struct replica_health *h, const struct data_observed_state *is);
/* Raises the current problems of the local database server or DRBD device. See `report_problems` in struct
 * resource_ops. */
void replica_health_report_problems(struct replica_health *h, const struct resource *r,
                                    const struct data_desired_state *want, const struct problem_sink *to);
