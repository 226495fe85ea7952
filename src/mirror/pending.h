/* pending.h - files with changes that the primary has seen but not published. They count as replication lag (M20). */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PENDING_BUCKETS 256

/* The scan that comes back to the file: that of look.again, or that of look.resting. */
enum pending_kind { PENDING_AGAIN = 1, PENDING_RESTING = 2 };

struct pending_file {
        struct pending_file *next;
        int64_t since_ms; /* the oldest unpublished change was made after this time */
        enum pending_kind kind;
        bool stale; /* the running scan has not confirmed the entry yet */
        char path[];
};

struct pending {
        size_t count;
        struct pending_file *bucket[PENDING_BUCKETS];
};

/* A file that is listed already keeps its time. False: out of memory. */
bool pending_add(struct pending *p, const char *dir, const char *name, enum pending_kind kind,
                 int64_t since_ms);
void pending_remove(struct pending *p, const char *dir, const char *name);
/* The time of a listed file, or `otherwise`. */
int64_t pending_since(struct pending *p, const char *path, int64_t otherwise);
/* Enclose a scan of all files of these `kinds`. A file that the scan does not add again has disappeared, and is removed. */
void pending_scan_begin(struct pending *p, unsigned kinds);
void pending_scan_end(struct pending *p);
/* NULL: there is none. */
const struct pending_file *pending_oldest(const struct pending *p);
void pending_clear(struct pending *p);
