/* Derives the state of a check ("verdict": unknown, up or down) from the results of its probes
 * ("findings").
 *
 * A check is unknown until `rise` consecutive successes make it up, or `fall` consecutive failures make it
 * down. A new or unobserved service is therefore never assumed to be healthy. A probe that could not be
 * performed, for example for lack of descriptors, is not a failure of the service. It leaves the history
 * unchanged, and `fall` such probes in a row make the check unknown.
 *
 * These functions read no clock, make no system calls and allocate nothing. */
#pragma once

#include "base/instant.h"

#include <stdbool.h>
#include <stdint.h>

#define VERDICT_RUN_MAX 64 /* Maximum of `rise` and `fall`: the number of bits in `history`. */

enum verdict_state { VERDICT_UNKNOWN, VERDICT_UP, VERDICT_DOWN };
#define VERDICT_STATES 3

enum finding {
        FINDING_WORKS,
        FINDING_BROKEN,
        FINDING_NONE, /* The probe could not be performed. */
};

struct verdict {
        enum verdict_state state;
        instant since;    /* When the check entered this state. */
        uint64_t history; /* One bit per probe, the latest in bit 0. 1 means success. */
        uint8_t known;    /* Number of valid bits in `history`. */
        uint8_t blind;    /* Consecutive FINDING_NONE results, up to VERDICT_RUN_MAX. */
};

struct verdict verdict_new(instant now);

/* Records one result. Returns true if the state has changed. `rise` and `fall` range from 1 to
 * VERDICT_RUN_MAX. */
bool verdict_step(struct verdict *v, int rise, int fall, enum finding finding, instant now);

/* Returns "unknown", "up" or "down". */
const char *verdict_name(enum verdict_state state);
