/* Reads a path of the setting `same`, with everything below it, into a JSON object: the *tree*.
 *
 * A tree is {PATH: {type, mode, user, group, data}}, where a directory precedes its contents. `type` is "file",
 * "directory" or "link". `data` is the content of a file or the target of a link, in base64. `user` and `group`
 * are names, or numbers if they have no name. The tree of a missing path is empty.
 *
 * No symbolic link is ever followed, so a user who may write a directory cannot direct root to another. */
#pragma once

#include <jansson.h>
#include <stdbool.h>

#define FILE_TREE_ENTRIES_MAX 10000
#define FILE_TREE_BYTES_MAX   (16 << 20)
#define FILE_TREE_DEPTH_MAX   32
#define FILE_TREE_ERROR_SIZE  512
/* The directory in which `haven copy` prepares new files. Trees do not contain it. */
#define FILE_TREE_STAGE_NAME ".haven-copy"

/* Returns the tree, or NULL with the reason in `why`. */
json_t *file_tree_read(const char *path, char why[static FILE_TREE_ERROR_SIZE]);
/* Returns whether a tree from another node is well-formed, within the limits, and confined to `root`. */
bool file_tree_is_valid(const json_t *tree, const char *root);
/* Returns the decoded `data` of an entry, followed by a NUL, or NULL if it is malformed. The caller frees it. */
char *file_tree_decode(const json_t *entry, size_t *ret_size);
/* Opens the directory that contains the absolute `path`. Returns a descriptor, -ENOTDIR if a component is a
 * symbolic link, or another negative errno. */
int file_tree_open_parent(const char *path);
