/* Replaces the configuration files of this node with those of a snapshot. The caller must hold
 * version_store_lock().
 *
 * `main` is the path of the main file. After a power failure at any point, the files on disk form either the
 * old or the new configuration. */
#pragma once

#include "tools/admin/snapshot.h"

/* Returns true if a file exists at `path` and its text differs from that of the snapshot entry `file`. */
bool admin_file_differs(const char *path, const json_t *file);
/* Writes the new configuration files as hidden copies next to their destinations, so that
 * admin_files_install_staged() needs no disk space. */
bool admin_files_stage(const char *main, const json_t *snapshot, char why[static ADMIN_ERROR_SIZE]);
/* Removes the copies that admin_files_stage() wrote. */
void admin_files_discard_staged(const char *main, const json_t *snapshot);
/* Replaces the configuration files with the temporary copies that admin_files_stage() wrote. `old` lists the
 * files of the previous configuration; those that are not part of the snapshot are removed. Appends warnings
 * to `notes`. */
bool admin_files_install_staged(const char *main, const json_t *snapshot, const json_t *old, json_t *notes,
                                char why[static ADMIN_ERROR_SIZE]);
