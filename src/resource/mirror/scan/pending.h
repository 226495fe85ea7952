/* Tracks the files that have changed on the primary, but whose changes a scan could not yet record in the
 * manifest and offer to the replicas. These changes count as replication lag (mirror rule M20). */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PENDING_BUCKETS 256

/* Says which scan retries the file: the scan of scan.rescan_paths, or the scan of scan.busy_paths. */
enum pending_type { PENDING_RESCAN = 1, PENDING_BUSY = 2 };

struct pending_file {
        struct pending_file *next;
        int64_t since_ms; /* the oldest change that is not yet in the manifest was made after this time */
        enum pending_type type;
        bool stale; /* pending_scan_end() removes the entry, unless the running scan adds the file again */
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
int64_t pending_get_change_time(struct pending_files *p, const char *path, int64_t otherwise);
/* Call these two functions before and after a scan that retries all pending files of the types in the mask
 * `kinds`. If the scan does not call pending_add() for such a file again, pending_scan_end() removes the file
 * from the table. */
void pending_scan_begin(struct pending_files *p, unsigned kinds);
void pending_scan_end(struct pending_files *p);
/* Returns the file whose change has waited longest to be recorded in the manifest, or NULL. */
const struct pending_file *pending_oldest(const struct pending_files *p);
void pending_clear(struct pending_files *p);
