/* Copies the configuration and the unpackaged programs of the services to a joining node.
 *
 * A *root* is a file, or a directory with its contents. Both nodes skip the paths in the set `replicated`, and the files
 * that describe a machine, such as its network configuration. An *entry* describes one file as {path, type, mode, user,
 * group}, with `size`, `mtime` and `attributes` for the type "file", and `target` for "link". */
#pragma once

#include "state/paths.h"

#include <jansson.h>

#define JOIN_DIGEST_SIZE      33
#define JOIN_BACKUP_DIRECTORY "/var/backups/haven-join"

bool join_is_machine_file(const char *path);
/* Returns whether a member of the set is the path or contains it. */
bool join_is_within_any(const char *path, const json_t *directories);

/* Returns the entry of a path, or NULL if the path does not exist or cannot be copied. */
json_t *join_describe_file(const char *path);
/* Passes the entries of a root to `visit`, each directory before its contents, until that function returns false. */
bool join_walk_root(const char *root, const json_t *replicated,
                    bool (*visit)(const json_t *entry, void *user), void *user);
/* The digest covers everything but the times. Returns `text`. */
const char *join_digest_root(const char *root, const json_t *replicated, char text[static JOIN_DIGEST_SIZE]);

/* Sends the roots to haven-join, and ends with JOIN_MSG_FILES_END. */
void join_send_files(int fd, const json_t *roots, const json_t *replicated);
/* Fetches the roots through haven-join. A root in /etc becomes equal to the inviting node's, and the files that this
 * replaces or removes are saved in JOIN_BACKUP_DIRECTORY. Elsewhere, an existing file stays, and is added to the set
 * `kept` if it differs. Prints errors. */
bool join_fetch_files(int fd, const json_t *roots, const json_t *replicated, json_t *kept);
/* Moves a file or directory to JOIN_BACKUP_DIRECTORY. Prints errors. */
bool join_back_up_path(const char *path);
/* Creates the directory of an entry, unless the path exists. Prints errors. */
bool join_create_directory(const json_t *entry);
