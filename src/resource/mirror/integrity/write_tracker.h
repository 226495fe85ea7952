/* Remembers when the kernel last reported a write to a file, so that a scan can prove that a file was not
 * written (M27).
 *
 * Files share slots, so the table may report a write that never happened, but it never misses one that the
 * kernel has reported. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define WRITES_SLOTS 4096

struct writes {
        int64_t lost_ms;               /* writes up to this time are unknown */
        uint32_t second[WRITES_SLOTS]; /* time of the last write in seconds, rounded up */
};

/* Records that events have been lost, or were not collected until now. */
void writes_lose(struct writes *w);
/* Records a fanotify event, given its mask and the information records that follow its header. */
void writes_note(struct writes *w, uint64_t mask, const char *records, size_t size);
/* Returns true if it is certain that the open file has not been written since `since_ms`
 * (mirror_now_ms()). */
bool writes_none_since(const struct writes *w, int fd, int64_t since_ms);
