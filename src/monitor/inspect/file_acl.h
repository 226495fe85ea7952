/* Translates POSIX access control lists to a form that has the same meaning on another node.
 *
 * That form is {ENTRY: permissions}. ENTRY is "owner", "owning-group", "mask", "other", "user:NAME" or "group:NAME". An
 * account without a name is "uid:NUMBER" or "gid:NUMBER". An entry of a tree (file_tree.h) has the lists in its members
 * `acl` and `default_acl`. */
#pragma once

#include <jansson.h>

/* Adds the lists of the open file or directory to its entry. Returns 0 or a negative errno. */
[[nodiscard]] int file_acl_read(int fd, json_t *entry);
/* Gives the file the lists of the entry, and removes any other, such as an inherited one. The caller must then set the
 * mode. Returns 0 or a negative errno. */
[[nodiscard]] int file_acl_write(int fd, const json_t *entry);
bool file_acl_is_valid(const json_t *entry);
/* Returns an ENTRY whose name this node lacks, or whose number belongs to an account here, or else NULL. */
const char *file_acl_find_untranslatable(const json_t *entry);
