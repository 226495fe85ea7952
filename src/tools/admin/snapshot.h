/* A snapshot is a configuration file and the files that it includes, as a JSON value that haven-admin stores
 * and sends to other nodes:
 *
 *     {"digest": HEX, "flat": TEXT, "files": [{"name": NAME, "mode": MODE, "text": TEXT}, ...]}
 *
 * "flat" is an equivalent configuration in a single file. Both "flat" and "digest" are "" if the files have
 * errors. The first file is the main file, and has the name "". Other names are absolute, or relative to the
 * main file's directory. TEXT is the result of admin_encode_base64(). A file can also have the member
 * "parents", from file_access_describe_parents(). */
#pragma once

#include "tools/admin/admin.h"

#include <limits.h>

/* The first line of a generated configuration file in which all includes are expanded (a snapshot's member
 * "flat"). */
#define SNAPSHOT_FLATTENED_CONFIG_HEADER "# Written by 'haven apply', with all included files expanded.\n"

/* Reads the configuration file that `haven apply` is to install, and its included files, into a JSON
 * snapshot. Prints their errors on stderr, and appends their warnings to `notes`. Returns NULL on failure,
 * with the reason in `why`. */
json_t *snapshot_from_validated_files(const char *path, json_t *notes, char why[static ADMIN_ERROR_SIZE]);
/* Returns a copy of the snapshot `disk`, whose main file is `path`, with the node deleted from the main file.
 * Returns NULL on failure, with the reason in `why`, and prints any configuration errors on stderr. */
json_t *snapshot_without_node(const json_t *disk, const char *path, const char *node,
                              char why[static ADMIN_ERROR_SIZE]);
/* Reads this node's configuration file and its included files into a JSON snapshot. Succeeds even if the
 * files have errors or are missing. */
json_t *snapshot_from_disk(const char *path);
/* Builds a single-file snapshot from a loaded configuration whose original files no longer exist. */
json_t *snapshot_from_config(const struct config *c);

/* Returns true if both snapshots have the same files with the same text. Returns false if either is NULL. */
bool snapshot_files_equal(const json_t *a, const json_t *b);
/* Returns true if the snapshot describes the configuration `c`, ignoring comments and layout. */
bool snapshot_matches_config(const json_t *snapshot, const struct config *c);
/* Returns a borrowed reference to the snapshot's file with the given name, or NULL. */
const json_t *snapshot_find_file(const json_t *snapshot, const char *name);
/* Writes to `path` where the snapshot's `file` belongs on a node whose main configuration file is `main`.
 * Returns `path`. */
const char *snapshot_file_path(const char *main, const json_t *file, char path[static PATH_MAX]);
/* Parses the snapshot. Returns a configuration that the caller frees with config_free(), or NULL if the
 * snapshot has errors. */
struct config *snapshot_parse_config(const json_t *snapshot);
/* Returns the digest (hash) of the configuration `c` as a hexadecimal JSON string, like a snapshot's member
 * "digest". */
json_t *snapshot_digest(const struct config *c);
