/* Decides whether a large part of a mirrored directory has been deleted. The decision has no side effects. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define MASS_DELETION_WINDOW_MS 600000

/* The counters for detecting a mass deletion. A zeroed struct is the initial state. */
struct mass_deletion {
        int64_t window_start_ms; /* start of the current time window, or 0 */
        uint64_t peak;    /* the greatest number of files that the directory had in the current time window */
        uint64_t deleted; /* files deleted in the current time window */
        uint64_t lost;    /* net number of files that the directory has lost through deletions */
        uint64_t reported; /* the value that `lost` had at `raised_ms` */
        /* when a mass deletion was detected or was last found to have grown; 0 if there is none */
        int64_t raised_ms;
};

/* Updates the counters, and sets or clears `d->raised_ms`, which indicates a mass deletion. `deleted` files
 * were deleted since the last call, and the directory has `files` files now. */
void mass_deletion_update(struct mass_deletion *d, int64_t now_ms, uint64_t deleted, uint64_t files);
