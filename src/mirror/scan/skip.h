/* Identifies the entries that a scan skips: databases, mount points, special files and overlong paths. */
#pragma once

#include "mirror/scan/scan.h"

/* Sets the directories whose data another resource provides on every node (struct mirror_settings). The list must
 * remain valid. Call this function before the first scan. */
void scan_set_managed_directories(const char *list);
/* Returns true if `path`, which is relative to the mirrored directory, is at or below one of those directories. */
bool scan_is_managed(const char *path);
/* Returns the reason why the entry is not replicated, or NULL if it is replicated. */
const char *scan_skip_reason(const struct scan *l, const struct scan_target *t);
/* Returns true if the entry is a mount point that the setting `exclude` does not cover. */
bool inner_mounts_contain(const struct scan *l, const char *dir, const char *name, bool is_directory);
/* Reports that an entry is not replicated, both in the mirror's status and in the backlog (the list of
 * unreplicated paths). */
void scan_report_skipped(struct scan *l, const char *dir, const char *name, const char *why);
enum omission_filter {
        OMISSIONS_ALL,
        /* all but overlong paths, with which any user could make the operator's commands fail */
        OMISSIONS_FOR_COMMANDS,
        OMISSIONS_FOR_SWITCHOVER, /* mount points and databases */
        OMISSIONS_DATABASES
};
/* Counts the skipped paths that hold data and are at, above or below `top`. Describes one of them in `text`,
 * which is "" if there is none. Any thread may call this function. */
size_t scan_describe_omissions(const char *top, enum omission_filter filter, char *text, size_t size);
/* Returns true if the manifest records the directory as not replicated (ITEM_SKIPPED). */
bool scan_is_skipped(const struct scan *l, const char *dir);
/* Returns true if the directory or one of its ancestors is skipped or excluded. `verified` is a cache that
 * the caller initializes to "" for each scan. It holds the last directory for which the result was false.
 * That directory's ancestors are not examined again, because repeating the checks would take cubic time in a
 * deep tree. */
bool scan_is_in_skipped_dir(struct scan *l, const char *dir, char verified[static ITEM_PATH_SIZE]);

/* Recognizes a database directory that has just been created, and whose first files were replicated before a
 * scan could identify it. Returns true if the manifest has files below `dir`, and all of them were created
 * within the last `l->new_database_age_ns` ns. */
bool scan_has_only_new_files(struct scan *l, const char *dir);
