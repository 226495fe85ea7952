/* attributes.h - security attributes (security.*) and file flags. File capabilities are always replicated; see tree.h. */
#pragma once

#include "config/mirror.h"
#include "mirror/tree.h"

/* For the whole process, before any scan. */
void attributes_set_mode(enum mirror_security mode);
/* Whether the attribute is a security attribute that can be replicated, and whether this node replicates it. */
bool attributes_is_security(const char *name);
bool attributes_is_replicated(const char *name);

/* A copy of the item without security attributes. 0 or -ENOMEM. */
int attributes_strip(const struct item *from, struct item *ret_item);
/* A replica's kernel may label files by itself. If `is` differs from `published` in nothing else, it gets the published attributes. */
void attributes_keep_published(const struct item *published, struct item *is);

/* On the primary: lists the entry `name` of the open directory `fd` if it has a security attribute that is not replicated. */
void attributes_report(int fd, const char *dir, const char *name);
/* The same for an entry that is open as `file`. This avoids a path lookup in /proc. */
void attributes_report_open(int file, const char *dir, const char *name);
/* For a file that has not changed since it was published as `known`, possibly with another setting. True: its replicated attributes
 * differ, and `*ret_item` is the caller's. */
bool attributes_review(int fd, const char *dir, const char *name, const struct item *known,
                       struct item *ret_item);
/* Whether any entry is listed. */
bool attributes_any_reported(void);
/* Raises or clears the problem. */
void attributes_update_problem(bool is_primary);

/* Removes the immutable and append-only flags from an entry and from its directory, so that a replica can change them. */
void attributes_unlock(const struct tree *t, const char *dir, const char *name);
