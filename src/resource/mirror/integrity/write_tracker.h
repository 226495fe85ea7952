/* Remembers when the kernel last reported a write to a file, so that a scan can prove that a file was not
 * written (mirror rule M27).
 *
 * Files share slots, so the table may report a write that never happened, but it never misses one that the
 * kernel has reported. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define WRITE_TRACKER_SLOTS 4096

struct write_tracker {
        int64_t unknown_until_ms;                   /* writes up to this time are unknown */
        uint32_t last_write_s[WRITE_TRACKER_SLOTS]; /* time of the last write in seconds, rounded up */
};

/* Records that events have been lost, or were not collected until now. */
void write_tracker_invalidate(struct write_tracker *w);
/* Records a fanotify event, given its mask and the information records that follow its header. */
void write_tracker_record_event(struct write_tracker *w, uint64_t mask, const char *records, size_t size);
/* Returns true if it is certain that the open file has not been written since `since_ms`
 * (mirror_now_ms()). */
bool write_tracker_unwritten_since(const struct write_tracker *w, int fd, int64_t since_ms);
