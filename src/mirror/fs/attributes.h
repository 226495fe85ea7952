/* Decides which extended attributes haven-mirror replicates, reports the others, and handles file flags. */
#pragma once

#include "config/resource/mirror.h"
#include "mirror/fs/tree.h"

#include <linux/limits.h>

/* Sets whether security.* attributes are replicated or only reported, for the whole process. Must be called
 * before the first scan. */
void attributes_set_security_mode(enum mirror_security mode);
/* Returns true if `name` is a security attribute that can be replicated. */
bool attributes_is_security(const char *name);
/* Returns true for ACLs, file capabilities and user attributes, and for security attributes if this node is
 * configured to replicate them. */
bool attributes_is_replicated(const char *name);
/* Works like listxattr() for `path` or, if that is NULL, for `fd`, but returns a negative errno on failure. If the
 * kernel cannot list so many names, the result has those of the ACLs and capabilities. */
[[nodiscard]] ssize_t attributes_list_names(int fd, const char *path, char names[static XATTR_LIST_MAX]);

/* Copies the item without its security attributes. Returns 0 or -ENOMEM. */
int attributes_strip_security(const struct item *from, struct item *ret_item);
/* Copies the extended attributes of `published`, the entry as the primary sent it, to the locally read entry
 * `is`, if the two differ only in security attributes. A replica's kernel may label files by itself, and such
 * a label must not look like a local change. */
void attributes_ignore_local_labels(const struct item *published, struct item *is);

/* Lists the entry `name` of the open directory `fd` in `haven mirror list` (backlog.h) if it has an
 * attribute that is not replicated. Called on the primary. */
void attributes_report_unreplicated(int fd, const char *dir, const char *name);
/* Works like attributes_report_unreplicated() for an entry that is open as `file`. This avoids a path lookup
 * in /proc. */
void attributes_report_unreplicated_fd(int file, const char *dir, const char *name);
/* Rereads the extended attributes of a file that has not changed since it was announced to the replicas with
 * the metadata `known`. The setting security-attributes may have changed since then, and with it the set of
 * attributes to replicate. Returns true if that set differs from the one in `known`. `*ret_item` is then the
 * updated item, which the caller must release. */
bool attributes_recheck(int fd, const char *dir, const char *name, const struct item *known,
                        struct item *ret_item);
/* Raises the problem mirror-attributes-unsupported, because the file system has refused the attribute `name`.
 * The problem lasts until a whole scan, between the next two functions, has passed without a refusal. */
void attributes_report_unsupported(const char *name);
void attributes_scan_begin(void);
void attributes_scan_end(void);
/* Sets the extended attributes of a replica's unchanged entry again if they differ from those in `published`.
 * The file system may have refused one of them. */
void attributes_retry(int fd, const char *name, const struct item *published);
/* Returns true if any file is known to have an attribute that is not replicated. */
bool attributes_has_unreplicated(void);
/* Raises or clears the problems mirror-attributes-not-replicated and mirror-attributes-too-large. */
void attributes_update_problem(bool is_primary);

/* Removes the immutable and append-only flags from an entry and from its directory, so that a replica can
 * change them. */
void attributes_clear_immutable(const struct mirror_tree *t, const char *dir, const char *name);
