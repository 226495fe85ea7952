/* files.h - replaces the configuration files of this node with those of a snapshot. The caller holds store_lock().
 *
 * `main` is the path of the main file. After a power failure at any point, the files on disk form either the old or the new
 * configuration. */
#pragma once

#include "admin/snapshot.h"

/* Whether the file at `path` exists and has other text than `file`. */
bool files_conflict(const char *path, const json_t *file);
/* Writes hidden copies beside the files, so that files_publish() needs no disk space. */
bool files_stage(const char *main, const json_t *snapshot, char why[static WHY_SIZE]);
/* Removes those copies. */
void files_discard(const char *main, const json_t *snapshot);
/* Puts the copies in place, and removes each file of the array `old` that the snapshot lacks. Appends warnings to `notes`. */
bool files_publish(const char *main, const json_t *snapshot, const json_t *old, json_t *notes,
                   char why[static WHY_SIZE]);
