/* Installs files for `haven join` in a way that can be undone. A file that is replaced is kept as
 * PATH.before-join. */
#pragma once

#include "config/config.h"
#include "state/paths.h"

#include <stddef.h>

#define JOIN_UNDO_ENTRIES_MAX (CONFIG_FILES_MAX + 4)

struct join_undo_log {
        size_t count;
        struct join_undo_entry {
                char path[PATH_SIZE];
                /* The backup of the previous file; "" if there was no file, or if it was identical. */
                char backup_path[PATH_SIZE];
                bool created; /* a new file was written, which undoing must remove */
        } entry[JOIN_UNDO_ENTRIES_MAX];
};

/* Installs a file, and records the change in `undo`. Returns 0 or a negative errno; on failure, the file is
 * unchanged. */
[[nodiscard]] int join_install_file(struct join_undo_log *undo, const char *path, const void *bytes, size_t n,
                                    unsigned mode);
/* Moves the file at `path` away to its backup name, and installs nothing in its place. A missing file is not
 * an error. Returns 0 or a negative errno. */
[[nodiscard]] int join_move_to_backup(struct join_undo_log *undo, const char *path);
/* Undoes all changes that `undo` records, in reverse order. */
void join_undo_install(struct join_undo_log *undo);
