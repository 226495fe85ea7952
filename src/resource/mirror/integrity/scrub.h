/* Verifies this node's files in the background, and automatically repairs the damage that is found (mirror
 * rule M27).
 *
 * Two JSON files next to the manifest survive a restart: MANIFEST-scrub has the progress, and MANIFEST-damage
 * has the list of damaged files (damage.h). */
#pragma once

#include "resource/mirror/integrity/checker.h"

/* The progress of the periodic verification of all files. Times are seconds since 1970; 0 means never. */
struct scrub_progress {
        int64_t created;
        int64_t began, ended; /* the start of the latest pass, and the end of the latest complete one */
        bool running;
        struct checker_cursor cursor; /* the last file that the running pass has checked */
};

json_t *scrub_progress_to_json(const struct scrub_progress *p);
/* Reads the stored progress. Missing members count as zero or empty. */
void scrub_progress_from_json(const json_t *json, struct scrub_progress *ret);
/* Returns true if a verification pass over all files should run now. */
bool scrub_is_due(const struct scrub_progress *p, int64_t interval_s, int64_t now);

/* Loads the list of damaged files, and starts threads that run until the process exits. Both arguments must
 * remain valid. */
void scrub_start(const struct mirror *m, const char *directory);
/* Removes replaced and deleted files from the list of damaged files, and rechecks those that have been
 * renamed or rewritten. */
void scrub_recheck_damaged_files(struct checker *c);
/* Returns the time at which the latest complete verification of all files ended. */
int64_t scrub_last_completion_time(void);
/* Records that a replica has fetched a file from the primary. A replica fetches a file again if its hash is
 * wrong, so repeated fetches cause the primary to check its own file for damage. */
void scrub_record_fetch(const char *dir, const char *name, uint64_t size);
