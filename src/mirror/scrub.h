/* scrub.h - the background verification of this node's files, and the automatic repair of the damage that is found.
 *
 * Two JSON files beside the manifest survive a restart: MANIFEST-scrub has the progress, and MANIFEST-damage has the list of damage.h. */
#pragma once

#include "mirror/checker.h"

/* All times are seconds since 1970; 0 means never. */
struct scrub_progress {
        int64_t created;
        int64_t began, ended; /* the start of the latest pass, and the end of the latest complete one */
        bool running;
        struct checker_cursor cursor; /* the last file that the running pass has checked */
};

json_t *scrub_progress_to_json(const struct scrub_progress *p);
/* Missing members count as zero or empty. */
void scrub_progress_from_json(const json_t *json, struct scrub_progress *ret);
/* Whether a pass is to run now. */
bool scrub_is_due(const struct scrub_progress *p, int64_t interval_s, int64_t now);

/* Loads the list of damage, and starts threads that run until the process ends. Both arguments must remain valid. */
void scrub_start(const struct mirror *m, const char *directory);
/* Forgets the damaged files that have been replaced or deleted, and reads those again that have been renamed or rewritten. */
void scrub_review(struct checker *c);
/* The end of the latest complete pass. */
int64_t scrub_last_ended(void);
/* A replica asks the primary for a file's content. One that asks repeatedly may be receiving a damaged content. */
void scrub_note_fetch(const char *dir, const char *name, uint64_t size);
