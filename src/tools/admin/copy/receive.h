/* The receiving side of `haven copy`: replaces the paths of the setting `same` with the trees of another node
 * (monitor/inspect/file_tree.h).
 *
 * `staged` is an array that the caller keeps for the session. copy_stage() and copy_save_replaced() do
 * everything that needs disk space or can be refused, and change no path. copy_commit() then renames the prepared files. After a power failure,
 * each file is therefore complete, in its old or its new version, and the old version has been saved. */
#pragma once

#include "tools/admin/admin.h"

/* Reads the tree of `path`, if the running configuration lists it for a group of this node. */
json_t *copy_read_listed_path(const struct daemon_options *o, const char *path,
                              char why[static ADMIN_ERROR_SIZE]);
/* Prepares the replacement of `path`, whose present tree is `old`, by `tree`. */
bool copy_stage(json_t *staged, const char *path, json_t *old, json_t *tree,
                char why[static ADMIN_ERROR_SIZE]);
/* Saves the entries that the staged trees replace, in a new directory below `state_dir`. Returns its name, or ""
 * if nothing is replaced. */
json_t *copy_save_replaced(const json_t *staged, const char *state_dir, char why[static ADMIN_ERROR_SIZE]);
bool copy_commit(const json_t *staged, char why[static ADMIN_ERROR_SIZE]);
/* Removes the temporary files, and empties `staged`. */
void copy_discard(json_t *staged);
