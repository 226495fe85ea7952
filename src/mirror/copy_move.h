/* copy_move.h - gives a file that the primary has renamed its new name on the replica, without copying it (M26).
 *
 * The new name is a hard link to the file. The old name stays until the batch removes or replaces it, as it would beside a copy. */
#pragma once

#include "mirror/copy.h"

/* Makes part[TREE_NEW]/`number` from a file with that content that is leaving its name. False: there is none. */
bool move_take(struct copy *c, const struct wanted *w, uint64_t number);
/* Links the largest such file of at least `least` bytes that is shorter than the wanted one, and leaves it unchanged. */
bool move_take_shorter(struct copy *c, const struct wanted *w, uint64_t number, uint64_t least,
                       struct reusable *ret_file);
/* The file at that name is updated in place, so it is not available to others. */
void move_keep(struct copy *c, const struct wanted *w);
/* Notes a file that is held back (M14). Its new name may arrive in a later batch. */
void move_note_held(struct copy *c, uint64_t number, const struct item *is);
/* Must precede the placement of the files that were taken. 0 or a negative errno. */
int move_sync(struct copy *c);
/* Leaves each moved file with one name. `abandoned`: the batch that moved them will not be repeated. Within a transaction. */
void move_settle(struct copy *c, bool abandoned);
/* Ends a batch, complete or not. */
void move_end(struct copy *c);
