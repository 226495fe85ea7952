/* The result of a function that makes a start, a stop or a move wait. */
#pragma once

#include "base/instant.h"

#define WAIT_REASON_SIZE 200

struct wait {
        /* When haven stops waiting, and continues or cancels the operation, or INSTANT_NEVER. */
        instant deadline;
        /* Completes "waiting until ...". Empty if there is nothing to wait for. */
        char reason[WAIT_REASON_SIZE];
};

#define NO_WAIT ((struct wait){0})

struct wait wait_until(instant deadline, const char *format, ...) __attribute__((format(printf, 2, 3)));
