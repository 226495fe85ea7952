/* readiness.h - the schedule and the latest result of one periodic readiness check.
 *
 * A readiness check exercises something that a failover needs. Its owner does this in every pass:
 *
 *         if (readiness_due(&check, to))
 *                 start the probe, which later calls readiness_passed() or readiness_failed();
 *         readiness_report(&check, to);
 *
 * A failure is confirmed by a second probe. A check without a recent result is reported as unknown.
 *
 * A fault must be listed within 60 s. That time has to cover the interval, and either a probe that hangs or two probes
 * that fail just before `conclusive`. */
#pragma once

#include "problem/problem.h"

/* Set the first five members, and leave the others zero. */
struct readiness {
        const char *what; /* for messages: "the fence device" */
        span interval;    /* between probes that pass */
        span retry;       /* between probes after a confirmed failure; zero means 5 s */
        span conclusive;  /* a probe that fails after this long needs no second one; zero means never */
        span usual;       /* a running probe begins to count as late only after this long */

        bool running, has_result;
        instant started, answered;
        uint32_t recheck;
        unsigned failures; /* in a row */
        const struct problem_type *type;
        char cause[PROBLEM_TEXT_SIZE];
};

/* Whether a probe must start now. If so, the check counts as running until a result or readiness_reset(). */
bool readiness_due(struct readiness *c, const struct problem_sink *to);
void readiness_passed(struct readiness *c, instant now);
void readiness_failed(struct readiness *c, instant now, const struct problem_type *type, const char *format,
                      ...) __attribute__((format(printf, 4, 5)));
/* Discards the result and the running probe, because the subject has changed or is no longer checked. */
void readiness_reset(struct readiness *c);
/* Raises the problem that the result calls for. Returns it if the check has failed, and otherwise NULL. */
struct problem *readiness_report(const struct readiness *c, const struct problem_sink *to);
