/* Derives the state of a health check (unknown, up or down) from the results of its probes.
 *
 * A check is unknown until `rise` consecutive successes make it up, or `fall` consecutive failures make it
 * down. A new or unobserved service is therefore never assumed to be healthy. A probe that could not be
 * performed, for example for lack of descriptors, is not a failure of the service. It leaves the history
 * unchanged, and `fall` such probes in a row make the check unknown.
 *
 * These functions read no clock, make no system calls and allocate nothing. */
#pragma once

#include "base/instant.h"

#include <stdint.h>

/* Upper limit of the check settings `rise` and `fall`; `history` has this many bits. */
#define CHECK_HISTORY_MAX 64

enum check_state { CHECK_STATE_UNKNOWN, CHECK_STATE_UP, CHECK_STATE_DOWN };
#define CHECK_STATE_COUNT 3

enum probe_status {
        PROBE_SUCCEEDED,
        PROBE_FAILED,
        PROBE_INCONCLUSIVE, /* The probe could not be performed. */
};

struct check_health {
        enum check_state state;
        instant since;              /* When the check entered this state. */
        uint64_t history;           /* One bit per probe, the latest in bit 0. 1 means success. */
        uint8_t history_length;     /* Number of valid bits in `history`. */
        uint8_t inconclusive_count; /* Consecutive PROBE_INCONCLUSIVE results, up to CHECK_HISTORY_MAX. */
};

struct check_health check_health_new(instant now);

/* Records the result of one probe, and returns true if the check's state has changed. The check becomes up
 * after `rise` consecutive successes, and down after `fall` consecutive failures. Both range from 1 to
 * CHECK_HISTORY_MAX. */
bool check_health_update(struct check_health *health, int rise, int fall, enum probe_status finding,
                         instant now);

/* Returns "unknown", "up" or "down". */
const char *check_state_name(enum check_state state);
