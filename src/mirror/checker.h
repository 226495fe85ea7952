/* checker.h - reads files from the disk and compares them with the checksums in the manifest.
 *
 * A checker has its own descriptors, manifest connection and hash, so it can run in any thread beside the node's role. */
#pragma once

#include "mirror/damage.h"
#include "mirror/mirror.h"

/* Called often, with the number of bytes read since the last call. It may wait. False stops the work. */
typedef bool checker_progress_fn(void *user, uint64_t bytes);

struct checker {
        const struct mirror *m;
        checker_progress_fn *progress;
        void *user;
        bool automatic; /* the damage that it finds is repaired without being asked for */
        bool stopped;

        struct tree tree;
        struct manifest *manifest;
        struct hash *hash;
        uint8_t seed[HASH_SEED];
        uint8_t *buffer;
        struct checker_link *links; /* hard-linked files that were found intact */
};

enum checker_result {
        CHECKER_INTACT,
        CHECKER_SKIPPED, /* the file is being changed, or the work was stopped */
        CHECKER_MISMATCH
};

/* The caller has set the first members of `c`. False: `why` has the reason, and there is nothing to close. */
bool checker_open(struct checker *c, const char *directory, char why[static TREE_WHY]);
void checker_close(struct checker *c);
/* Reports progress. False: the work has been stopped. */
bool checker_continues(struct checker *c, uint64_t bytes);

/* A position in the order of the manifest. */
struct checker_cursor {
        char dir[ITEM_PATH], name[ITEM_NAME];
};
/* Advances the cursor to the next regular file. 1: the caller must release the row; 0: there is none; or a negative errno. */
int checker_next(struct checker *c, struct checker_cursor *cursor, struct row *ret_row);
/* The same for the regular file at `path`. */
int checker_find(struct checker *c, const char *path, struct checker_cursor *ret_cursor, struct row *ret_row);
/* Updates the list in damage.h. `ret_damage` is valid after a mismatch. */
enum checker_result checker_check(struct checker *c, const char *dir, const struct row *r,
                                  struct damage *ret_damage);
/* Opens a file that is still as the row describes it. -1: it is not. */
int checker_open_file(const struct tree *t, const char *dir, const struct row *r);
/* 0 or a negative errno. */
int checker_hash(struct checker *c, int fd, uint64_t size, uint8_t ret_hash[static MIRROR_HASH]);
