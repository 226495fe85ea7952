/* Reads a path of the setting `same`, with everything below it, into a JSON object: the *tree*.
 *
 * A tree is {PATH: {type, mode, user, group, data}}, where a directory precedes its contents. `type` is "file",
 * "directory" or "link". `data` is the content of a file or the target of a link, in base64. `user` and `group`
 * are names, or numbers if they have no name. An entry can also have `capability`, the value of the extended
 * attribute security.capability, and `labels`, {NAME: value} of the other security attributes. These values are
 * in base64 too. The tree of a missing path is empty.
 *
 * No symbolic link is ever followed, so a user who may write a directory cannot direct root to another. */
#pragma once

#include <jansson.h>
#include <limits.h>

#define FILE_TREE_ENTRIES_MAX 10000
#define FILE_TREE_BYTES_MAX   (16 << 20)
#define FILE_TREE_DEPTH_MAX   32
#define FILE_TREE_ERROR_SIZE  512
/* The directory in which `haven copy` prepares new files. Trees do not contain it. */
#define FILE_TREE_STAGE_NAME ".haven-copy"
#define FILE_TREE_CAPABILITY "security.capability"

/* Returns the tree, or NULL with the reason in `why`. */
json_t *file_tree_read(const char *path, char why[static FILE_TREE_ERROR_SIZE]);
/* Like file_tree_read(), but `why` may be shown to all users. With `names_only`,
 * no content or attribute is read, and the files need not be suitable for a copy. */
json_t *file_tree_inspect(const char *path, bool names_only, char why[static FILE_TREE_ERROR_SIZE]);
/* Returns `path`, or "a file in DIRECTORY" if not all users may list that directory. */
const char *file_tree_public_name(const char *path, char text[static PATH_MAX]);
/* Removes a member from all entries. Returns {PATH: its former value}. */
json_t *file_tree_take_member(json_t *tree, const char *member);
/* Returns whether a tree from another node is well-formed, within the limits, and confined to `root`. */
bool file_tree_is_valid(const json_t *tree, const char *root);
/* Returns the decoded `data` of an entry, followed by a NUL, or NULL if it is malformed. The caller frees it. */
char *file_tree_decode(const json_t *entry, size_t *ret_size);
/* Does the same for the value of an attribute. */
char *file_tree_decode_value(const json_t *value, size_t *ret_size);
/* Opens the directory that contains the absolute `path`. Returns a descriptor, -ENOTDIR if a component is a
 * symbolic link, or another negative errno. */
int file_tree_open_parent(const char *path);
