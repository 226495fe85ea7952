/* The change history of a tree: the timelines that led to it, each up to a version. The functions have no
 * side effects.
 *
 * A timeline ("line" in identifiers) is one uninterrupted run of one primary. A timeline that begins later
 * has a higher number. The version increases with each new content in the timeline. A tree "contains" (t, v)
 * if it has every content of timeline t up to version v, or a newer content that replaced it. */
#pragma once

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A version within a timeline. */
struct stamp {
        uint64_t line; /* 0 for a local change, which no history contains */
        uint64_t version;
};

/* A special version for a replica's copy of a file that the primary published and then stopped replicating
 * (ITEM_LEFT), such as the disk image of a virtual machine that was started. The same primary may replace
 * that copy like any older version. No other timeline's history includes this version, because only that
 * primary has the file's later state. */
#define STAMP_LEFT INT64_MAX

#define LINES_MAX 64

/* A history, sorted by timeline number. Beyond LINES_MAX, the oldest timeline is dropped, and its files then
 * count as changes that the primary does not know. */
struct lines {
        size_t count;
        struct stamp at[LINES_MAX];
};

bool lines_contain(const struct lines *l, struct stamp s);
/* Returns the newest timeline with its version, or {0}. This is the position by which replicas are compared
 * (M19). */
struct stamp lines_newest(const struct lines *l);
/* Returns a negative value, 0 or a positive value if `a` is older than, equal to or newer than `b`. */
int stamp_compare(struct stamp a, struct stamp b);
/* Makes `l` contain the timeline of `s` up to exactly the version of `s`. */
void lines_set(struct lines *l, struct stamp s);
/* Reduces `l` to its intersection with `other`. Used when a replica switches to a timeline whose history is
 * `other` (M18). */
void lines_cut(struct lines *l, const struct lines *other);
/* Returns the number for a new timeline, which is higher than all timelines in `l` and than `heard`. `random`
 * distinguishes two timelines that begin simultaneously during a split brain. */
uint64_t lines_begin(const struct lines *l, uint64_t heard, uint16_t random);

#define LINES_BYTES (2 + LINES_MAX * 16)
void lines_put(struct writer *w, const struct lines *l);
/* Decodes a history. The reader fails if there are too many timelines or they are out of order. */
void lines_get(struct reader *r, struct lines *ret_lines);
