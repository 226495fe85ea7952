/* snapshot.h - a configuration file and the files that it includes, as a JSON value:
 *
 *     {"digest": HEX, "flat": TEXT, "files": [{"name": NAME, "mode": MODE, "text": TEXT}, ...]}
 *
 * "flat" is an equivalent configuration in a single file. It and the digest are "" if the files have errors. The first file is
 * the main one, and has the name "". Other names are relative to its directory, or absolute. TEXT is encoded_text(). */
#pragma once

#include "admin/admin.h"

#include <limits.h>

/* The first line of the flat form. */
#define SNAPSHOT_FLAT_MARK "# Written by 'haven apply', with all included files expanded.\n"

/* The files that are to be applied. Their errors are printed on stderr, and their warnings are appended to `notes`. */
json_t *snapshot_of_input(const char *path, json_t *notes, char why[static WHY_SIZE]);
/* The files of `disk`, whose main file is `path`, with the node deleted from the main file. Errors are printed on stderr. */
json_t *snapshot_without_node(const json_t *disk, const char *path, const char *node,
                              char why[static WHY_SIZE]);
/* The files of a node as they are, even if they have errors or are missing. */
json_t *snapshot_of_disk(const char *path);
/* A configuration whose files no longer exist. */
json_t *snapshot_of_config(const struct config *c);

/* Whether both have the same files with the same text. False if one is NULL. */
bool snapshot_same(const json_t *a, const json_t *b);
/* Whether the snapshot is of this configuration, apart from comments and layout. */
bool snapshot_matches(const json_t *snapshot, const struct config *c);
/* The borrowed file of that name, or NULL. */
const json_t *snapshot_file(const json_t *snapshot, const char *name);
/* The path of a file on a node whose main file is `main`. */
const char *snapshot_path(const char *main, const json_t *file, char path[static PATH_MAX]);
/* NULL if the snapshot has errors. */
struct config *snapshot_config(const json_t *snapshot);
/* The digest in the form that snapshots have. */
json_t *snapshot_digest(const struct config *c);
