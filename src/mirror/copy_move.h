/* Applies a rename on a replica without copying the file (M26).
 *
 * The new name is created as a hard link to the file. The old name stays until the batch removes or replaces
 * it, just as if the file had been copied. */
#pragma once

#include "mirror/copy.h"

/* Creates part[TREE_NEW]/`number` as a link to a file that has the wanted content and is losing its name.
 * Returns false if there is no such file. */
bool move_take(struct copy *c, const struct wanted *w, uint64_t number);
/* Works like move_take(), but links the largest such file that has at least `least` bytes and is shorter than
 * the wanted file. The file is not modified. */
bool move_take_shorter(struct copy *c, const struct wanted *w, uint64_t number, uint64_t least,
                       struct reusable *ret_file);
/* Prevents the file at this name from being reused for another name, because it is updated in place. */
void move_keep(struct copy *c, const struct wanted *w);
/* Remembers a held-back file (M14), whose new name may arrive in a later batch. */
void move_note_held(struct copy *c, uint64_t number, const struct item *is);
/* Flushes the journal. Must be called before the linked files are put into the tree. Returns 0 or a negative
 * errno. */
int move_sync(struct copy *c);
/* Separates old and new names that are still linked, so that each moved file has one name. `abandoned` means
 * that the batch that moved the files will not be repeated. Must be called in a manifest transaction. */
void move_settle(struct copy *c, bool abandoned);
/* Ends a batch, whether or not it is complete. */
void move_end(struct copy *c);
