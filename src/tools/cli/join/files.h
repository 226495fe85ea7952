/* Copies the configuration and the unpackaged programs of the services to a joining node.
 *
 * A *root* is a file, or a directory with its contents. Both nodes skip the paths in the set `replicated`, and the files
 * that describe a machine, such as its network configuration. The files are described by trees
 * (monitor/inspect/file_tree.h), and installed like those of `haven copy` (tools/transfer/stage.h). */
#pragma once

#include "monitor/inspect/file_tree.h"

#define JOIN_BACKUP_DIRECTORY "/var/backups/haven-join"

bool join_is_machine_file(const char *path);
/* Returns whether a member of the set is the path or contains it. */
bool join_is_within_any(const char *path, const json_t *directories);

/* Returns the tree of a root, or NULL. */
json_t *join_read_root(const char *root, const json_t *replicated);
/* Returns the digest of a tree as a string, or NULL without a tree. */
json_t *join_digest_tree(const json_t *tree);
/* Returns the entry of a directory, or NULL if the path is no directory. */
json_t *join_describe_directory(const char *path);

/* Answers JOIN_MSG_FETCH_FILES with what the needs (needs.h) offer. `*sent` is the tree that was last sent, or NULL. */
void join_send_files(int fd, const json_t *needs, const char *request, json_t **sent);
/* Fetches the roots through haven-join. A root in /etc becomes equal to the inviting node's, and the files that this
 * replaces or removes are saved in JOIN_BACKUP_DIRECTORY. Elsewhere, an existing file stays, and is added to the set
 * `kept` if it differs. Prints errors. */
bool join_fetch_files(int fd, const json_t *roots, const json_t *replicated, json_t *kept);
/* Moves a file or directory to JOIN_BACKUP_DIRECTORY. Prints errors. */
bool join_back_up_path(const char *path);
/* Creates a directory from its entry, unless the path exists. Prints errors. */
bool join_create_directory(const char *path, json_t *entry);
