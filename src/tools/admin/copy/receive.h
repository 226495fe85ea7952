/* The receiving side of `haven copy`: replaces the paths of the setting `same` with the trees of another node
 * (monitor/inspect/file_tree.h).
 *
 * `staged` is an array that the caller keeps for the session. copy_stage() and copy_save_replaced() write all
 * data, find the failures that can be foreseen, and change no path. copy_commit() then renames the prepared
 * files. After a power failure, each file is therefore complete, in its old or its new version, and the old
 * version has been saved. Until copy_discard(), the replaced files can be put back without disk space. */
#pragma once

#include "tools/admin/admin.h"

/* Reads the tree of `path`, if the running configuration lists it for a group of this node. */
json_t *copy_read_listed_path(const struct daemon_options *o, const char *path,
                              char why[static ADMIN_ERROR_SIZE]);
/* Completes a tree from a release that knows no security attributes with those of the present tree, `old`. Fails
 * if a file with capabilities would be replaced. */
bool copy_keep_attributes(json_t *tree, const json_t *old, char why[static ADMIN_ERROR_SIZE]);
/* Prepares the replacement of `path`, whose present tree is `old`, by `tree`. */
bool copy_stage(json_t *staged, const char *path, json_t *old, json_t *tree,
                char why[static ADMIN_ERROR_SIZE]);
/* Saves the entries that the staged trees replace, in a new directory below `state_dir`. Returns its name, or ""
 * if nothing is replaced. */
json_t *copy_save_replaced(const json_t *staged, const char *state_dir, char why[static ADMIN_ERROR_SIZE]);
/* Replaces the paths. After a failure, call copy_undo(). */
bool copy_commit(const json_t *staged, char why[static ADMIN_ERROR_SIZE]);
/* Reverses what copy_commit() has done. Returns whether all paths are as before. */
bool copy_undo(const json_t *staged, char why[static ADMIN_ERROR_SIZE]);
/* Removes the temporary files, and empties `staged`. */
void copy_discard(json_t *staged);
