/* lines.h - what a copy of a tree contains: the timelines that led to it, each up to a version.
 *
 * A *timeline* is one unbroken run of one owner; a *version* grows with each new content in it. Of timelines
 * that begin later the number is higher. "Contains (t, v)" says: every content of t up to v is here, or a
 * newer one has replaced it. Pure. */
#pragma once

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct stamp {
        uint64_t line; /* 0: of no timeline, so nobody contains it */
        uint64_t version;
};

/* The version of what an owner had told, and has left alone since: of that timeline alone, and older than all that it will tell of
 * that name. No other one contains it, for nobody has what it has become. */
#define STAMP_LEFT INT64_MAX

#define LINES_MAX 64

/* In the order of their numbers. Who has had more forgets the oldest: what is of those counts as surplus. */
struct lines {
        size_t count;
        struct stamp at[LINES_MAX];
};

bool lines_contain(const struct lines *l, struct stamp s);
/* The newest, {0} if there is none: where two copies stand is compared by it (M19). */
struct stamp lines_newest(const struct lines *l);
/* Below zero: `a` is less far than `b`. */
int stamp_compare(struct stamp a, struct stamp b);
/* From now on `s` is contained up to its version, and no further. */
void lines_set(struct lines *l, struct stamp s);
/* What is left of `l` once its copy follows a timeline that contains `other` (M18). */
void lines_cut(struct lines *l, const struct lines *other);
/* The number of a timeline that begins after all that are known, and after `heard`. `random` keeps two apart
 * that begin at once on both sides of a split. */
uint64_t lines_begin(const struct lines *l, uint64_t heard, uint16_t random);

#define LINES_BYTES (2 + LINES_MAX * 16)
void lines_put(struct writer *w, const struct lines *l);
/* Fails the reader when they are not in order. */
void lines_get(struct reader *r, struct lines *ret_lines);
