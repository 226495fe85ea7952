/* Reads files from the disk and compares them with the checksums in the manifest (mirror rule M27).
 *
 * A checker has its own descriptors, manifest connection and hash state. It can therefore run in any thread,
 * concurrently with the primary's or replica's thread. */
#pragma once

#include "mirror/integrity/damage.h"
#include "mirror/mirror.h"

/* Called frequently with the number of bytes read since the previous call. The callback may sleep, and
 * returns false to stop the work. */
typedef bool checker_progress_fn(void *user, uint64_t bytes);

struct checker {
        const struct mirror *mirror;
        checker_progress_fn *progress;
        void *user;
        bool auto_repair; /* damage is repaired without an operator's request */
        bool stopped;
        int read_error; /* after CHECKER_SKIPPED: the errno if the file could not be read, and otherwise 0 */

        struct mirror_tree tree;
        struct manifest *manifest;
        struct hasher *hash;
        uint8_t seed[HASH_SEED_SIZE];
        uint8_t *buffer;
        struct verified_hard_link *links; /* hard-linked files that were found intact */
};

enum checker_result {
        CHECKER_INTACT,
        CHECKER_SKIPPED, /* the file is being changed or cannot be read, or the work was stopped */
        CHECKER_MISMATCH
};

/* Opens a checker. The caller must have set `mirror`, `progress`, `user` and `auto_repair`. On failure,
 * returns false with the reason in `why`, and checker_close() is not needed. */
bool checker_open(struct checker *c, const char *directory, char why[static TREE_ERROR_SIZE]);
void checker_close(struct checker *c);
/* Reports progress to the callback. Returns false if the work has been stopped. */
bool checker_report_progress(struct checker *c, uint64_t bytes);

/* The path of a file, used as the current position when iterating over the manifest in sorted order. */
struct checker_cursor {
        char dir[ITEM_PATH_SIZE], name[ITEM_NAME_SIZE];
};
/* Advances the cursor to the next regular file. Returns 1 with a row that the caller must release, 0 at the
 * end, or a negative errno. */
[[nodiscard]] int checker_next_file(struct checker *c, struct checker_cursor *cursor,
                                    struct manifest_row *ret_row);
/* Looks up the regular file at `path`. The return value is as for checker_next_file(). */
int checker_find_file(struct checker *c, const char *path, struct checker_cursor *ret_cursor,
                      struct manifest_row *ret_row);
/* Verifies one file and updates the list of damaged files (damage.h). `ret_damage` is valid if the result is
 * CHECKER_MISMATCH. */
enum checker_result checker_verify_file(struct checker *c, const char *dir, const struct manifest_row *r,
                                        struct damaged_file *ret_damage);
/* Opens the file for reading. Returns a descriptor, -ESTALE if the file's inode, ctime or size differs from
 * the manifest row `r`, or another negative errno. */
[[nodiscard]] int checker_open_file(const struct mirror_tree *t, const char *dir,
                                    const struct manifest_row *r);
/* Hashes the first `size` bytes of the file, bypassing the page cache. Returns 0 or a negative errno. */
[[nodiscard]] int checker_hash_file(struct checker *c, int fd, uint64_t size,
                                    uint8_t ret_hash[static MIRROR_HASH_SIZE]);

/* --- The scrub ---
 *
 * Verifies this node's files in the background, and automatically repairs the damage that is found (mirror
 * rule M27).
 *
 * Two JSON files next to the manifest survive a restart: MANIFEST-scrub has the progress, and MANIFEST-damage
 * has the list of damaged files (damage.h). */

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
/* If the file system can be flushed again, verifies the files that were written since the last successful flush,
 * and clears the failure (mirror rule M43). */
void scrub_verify_unsynced_files(struct checker *c);
/* Returns the time at which the latest complete verification of all files ended. */
int64_t scrub_last_completion_time(void);
/* Records that a replica has fetched a file from the primary. A replica fetches a file again if its hash is
 * wrong, so repeated fetches cause the primary to check its own file for damage. */
void scrub_record_fetch(const char *dir, const char *name, uint64_t size);
