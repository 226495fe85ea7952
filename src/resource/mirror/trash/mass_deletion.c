/* Implements the thresholds for the problem mirror-mass-deletion, which a replica raises. */
#include "resource/mirror/trash/mass_deletion.h"

/* Returns true if the loss of `lost` out of `peak` files is a mass deletion. The limits are high enough to
 * ignore routine deletions, such as removing one of several releases of an application, or expiring the files
 * in a session directory. */
static bool is_mass_deletion(uint64_t lost, uint64_t peak)
{
        return lost >= 100000 || (lost >= 50 && 3 * lost > peak) || (lost >= 10 && 10 * lost >= 9 * peak);
}

void mass_deletion_update(struct mass_deletion *d, int64_t now_ms, uint64_t deleted, uint64_t files)
{
        if (!d->raised_ms && (!d->window_start_ms || now_ms - d->window_start_ms > MASS_DELETION_WINDOW_MS))
                *d = (struct mass_deletion){.window_start_ms = now_ms};
        d->deleted += deleted;
        if (files + deleted > d->peak)
                d->peak = files + deleted;
        d->lost = d->peak - files < d->deleted ? d->peak - files : d->deleted;
        if (d->lost > d->reported + d->reported / 10 && is_mass_deletion(d->lost, d->peak)) {
                d->raised_ms = now_ms;
                d->reported = d->lost;
        } else if (d->raised_ms && d->lost <= d->reported / 10) {
                *d = (struct mass_deletion){0};
        }
}
