/* Copies the files in the configuration directory that the configuration names, such as scripts and password
 * files, to the nodes that lack them. Part of `haven apply`. */
#pragma once

#include "tools/admin/admin.h"

/* Reads this node's files that the configuration `c` names, apart from the cluster key and symbolic links.
 * `main` is the path of this node's configuration file. Returns an array of {"path", "mode", "user", "group",
 * "parents", "bytes"}. Appends a note for each file that is left out. */
json_t *named_files_collect(const struct config *c, const char *main, json_t *notes);

/* Handles the request "files" on a node whose configuration file is `main`. Creates the missing files, because the
 * validation of the new configuration needs them. With the member "replace", also prepares to replace the files
 * that differ. Appends what it has done to `pending`, which must then be committed or discarded. */
bool named_files_stage(const char *main, const json_t *request, json_t *pending, json_t *notes,
                       char why[static ADMIN_ERROR_SIZE]);
/* Both functions leave `pending` empty. */
bool named_files_commit(json_t *pending, char why[static ADMIN_ERROR_SIZE]);
void named_files_discard(json_t *pending);
