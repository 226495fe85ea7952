/* The schedule and the latest result of one periodic readiness check.
 *
 * A readiness check tests something that a failover needs. The module that owns the check does the following
 * in every collection of problems:
 *
 *         if (readiness_begin_if_due(&check, to))
 *                 start the probe, which later calls readiness_record_success() or readiness_record_failure();
 *         readiness_report(&check, to);
 *
 * A failure is confirmed by a second probe. A check without a recent result is reported as unknown.
 *
 * Choose the timing so that a fault is listed within 60 s. In the worst case, a whole `interval` passes
 * first. After that, either one probe hangs, or two probes each fail after just under `conclusive_after`. */
#pragma once

#include "base/problem/problem.h"

/* The state of one periodic self-test of something that a failover needs. The caller initializes the first
 * five members, and leaves the others zero. */
struct readiness_check {
        const char *subject; /* what is checked, for messages, such as "the fence device" */
        span interval;       /* time between probes that pass */
        span retry_interval; /* time between probes after a confirmed failure; zero means 5 s */
        /* A failure is normally confirmed by a second probe. If the failed probe ran for at least this long,
         * the failure counts as confirmed at once. Zero disables this. */
        span conclusive_after;
        /* How long a probe normally takes. A result counts as late only after this time. */
        span expected_duration;

        bool running, has_result;
        instant started, result_at;
        uint32_t recheck_generation;
        unsigned failures; /* consecutive failures */
        const struct problem_type *type;
        char cause[PROBLEM_TEXT_SIZE];
};

/* Returns whether a probe must start. If so, the check counts as running until it has a result or
 * readiness_reset() is called. */
bool readiness_begin_if_due(struct readiness_check *c, const struct problem_sink *to);
void readiness_record_success(struct readiness_check *c, instant now);
void readiness_record_failure(struct readiness_check *c, instant now, const struct problem_type *type,
                              const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Discards the check's result and forgets any running probe. Call this when the checked object has changed or
 * is no longer checked. */
void readiness_reset(struct readiness_check *c);
/* Raises a problem if the check has failed or has no recent result. Returns the problem if the check has
 * failed, and otherwise NULL. */
struct problem *readiness_report(const struct readiness_check *c, const struct problem_sink *to);
