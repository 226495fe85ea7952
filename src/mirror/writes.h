/* writes.h - remembers when the kernel last reported a write to a file, to prove that a file was not written.
 *
 * Files share slots, so the table may report a write that never happened, but it never misses one that the kernel has reported. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define WRITES_SLOTS 4096

struct writes {
        int64_t lost_ms;               /* writes up to this time are unknown */
        uint32_t second[WRITES_SLOTS]; /* of the last write, rounded up */
};

/* Events have been lost, or were not collected until now. */
void writes_lose(struct writes *w);
/* Takes a fanotify event's mask and the information records that follow its header. */
void writes_note(struct writes *w, uint64_t mask, const char *records, size_t size);
/* True if it is certain that the open file has not been written since that time, by mirror_now_ms(). */
bool writes_none_since(const struct writes *w, int fd, int64_t since_ms);
