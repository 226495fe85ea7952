/* Applies a rename on a replica without copying the file (mirror rule M26).
 *
 * The new name is created as a hard link to the file. The old name stays until the batch removes or replaces
 * it, just as if the file had been copied. */
#pragma once

#include "mirror/apply/apply.h"

/* Creates the staging file named `number` as a hard link to a local file with the content that the change `w`
 * needs. That file's old name must be one that the primary has deleted, replaced or hard-linked. Returns
 * false if there is no such file. */
bool rename_reuse_file(struct applier *c, const struct queued_change *w, uint64_t number);
/* Works like rename_reuse_file() for a file that may have been renamed and then appended to. Links the
 * largest reusable file that has at least `min_size` bytes and is shorter than the wanted file, and describes
 * it in `*ret_file`. The linked file is not modified. */
bool rename_reuse_shorter_file(struct applier *c, const struct queued_change *w, uint64_t number,
                               uint64_t min_size, struct rename_source *ret_file);
/* Excludes the file at the path of `w` from the candidates for a rename, because that file is about to be
 * updated in place. */
void rename_prevent_reuse(struct applier *c, const struct queued_change *w);
/* Remembers a large replaced file that is kept temporarily (mirror rule M14). If a later batch shows that the
 * file was only renamed, it can be reused. */
void rename_record_held_file(struct applier *c, uint64_t number, const struct item *is);
/* Flushes the journal of pending renames to disk. Must be called before the linked files are put into the
 * tree. Returns 0 or a negative errno. */
[[nodiscard]] int rename_sync_journal(struct applier *c);
/* Finishes the renames in the journal. If the old name of a renamed file is still a hard link to the new
 * name, the old name is removed or gets its own copy of the file. `abandoned` means that the batch with these
 * renames will not be repeated. Must be called in a manifest transaction. */
void rename_finish_pending(struct applier *c, bool abandoned);
/* Closes the journal of pending renames at the end of a batch of changes, whether or not the batch is
 * complete. */
void rename_end_batch(struct applier *c);
