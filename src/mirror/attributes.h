/* Handles security attributes (security.*) and file flags in haven-mirror. File capabilities are not covered
 * here, because they are always replicated (tree.h). */
#pragma once

#include "config/mirror.h"
#include "mirror/tree.h"

/* Sets the mode for the whole process. Must be called before the first scan. */
void attributes_set_mode(enum mirror_security mode);
/* Returns true if `name` is a security attribute that can be replicated. */
bool attributes_is_security(const char *name);
/* Returns true if `name` is such a security attribute and this node is configured to replicate it. */
bool attributes_is_replicated(const char *name);

/* Copies the item without its security attributes. Returns 0 or -ENOMEM. */
int attributes_strip(const struct item *from, struct item *ret_item);
/* Gives `is` the extended attributes of `published` if the two sets differ only in security attributes. This
 * is needed because a replica's kernel may label files by itself. */
void attributes_keep_published(const struct item *published, struct item *is);

/* Adds the entry `name` of the open directory `fd` to the backlog if it has a security attribute that is not
 * replicated. Called on the primary. */
void attributes_report(int fd, const char *dir, const char *name);
/* Works like attributes_report() for an entry that is open as `file`. This avoids a path lookup in /proc. */
void attributes_report_open(int file, const char *dir, const char *name);
/* Rechecks the attributes of a file that has not changed since it was published as `known`, because the
 * setting may have changed since then. Returns true if the attributes to replicate differ; the caller must
 * then release `*ret_item`. */
bool attributes_review(int fd, const char *dir, const char *name, const struct item *known,
                       struct item *ret_item);
/* Returns true if the backlog lists any entry with an attribute that is not replicated. */
bool attributes_any_reported(void);
/* Raises or clears the problem mirror-attributes-not-replicated. */
void attributes_update_problem(bool is_primary);

/* Removes the immutable and append-only flags from an entry and from its directory, so that a replica can change them. */
void attributes_unlock(const struct tree *t, const char *dir, const char *name);
