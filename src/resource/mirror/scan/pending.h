/* Tracks the files with changes that the primary has seen but not yet published. These changes count as
 * replication lag (M20). */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PENDING_BUCKETS 256

/* Says which scan retries the file: the scan of scan.rescan_paths, or the scan of scan.busy_paths. */
enum pending_type { PENDING_RESCAN = 1, PENDING_BUSY = 2 };

struct pending_file {
        struct pending_file *next;
        int64_t since_ms; /* the oldest unpublished change was made after this time */
        enum pending_type type;
        bool stale; /* the running scan has not confirmed the entry yet */
        char path[];
};

struct pending_files {
        size_t count;
        struct pending_file *bucket[PENDING_BUCKETS];
};

/* Adds a file. A file that is already listed keeps its original `since_ms`. Returns false if out of
 * memory. */
bool pending_add(struct pending_files *p, const char *dir, const char *name, enum pending_type kind,
                 int64_t since_ms);
void pending_remove(struct pending_files *p, const char *dir, const char *name);
/* Returns `since_ms` of a listed file, or `otherwise` if it is not listed. */
int64_t pending_since(struct pending_files *p, const char *path, int64_t otherwise);
/* These two functions enclose a scan of all files of the given `kinds`. A file that the scan does not add
 * again has disappeared, and is removed. */
void pending_scan_begin(struct pending_files *p, unsigned kinds);
void pending_scan_end(struct pending_files *p);
/* Returns the file with the oldest unpublished change, or NULL. */
const struct pending_file *pending_oldest(const struct pending_files *p);
void pending_clear(struct pending_files *p);
