/* Decides whether a large part of a mirrored directory has been deleted. The decision has no side effects. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define MASS_DELETION_WINDOW_MS 600000

/* A zeroed struct has seen no deletion. */
struct mass_deletion {
        int64_t window_start_ms; /* start of the current time window, or 0 */
        uint64_t peak;           /* the greatest number of files in that window */
        uint64_t deleted;        /* files deleted in that window */
        uint64_t lost;           /* net number of files that the directory has lost through deletions */
        uint64_t reported;       /* `lost` at the time `raised_ms` */
        int64_t raised_ms;       /* when the mass deletion last grew, or 0 if there is none */
};

/* Updates the state. `deleted` files were deleted since the last call, and the directory has `files` files
 * now. */
void mass_deletion_update(struct mass_deletion *d, int64_t now_ms, uint64_t deleted, uint64_t files);
