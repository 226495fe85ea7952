/* The change history of a tree: the timelines that led to it, each up to a version. The functions have no
 * side effects.
 *
 * A timeline ("line" in identifiers) is one uninterrupted run of one primary. A timeline that begins later
 * has a higher number. The version increases with each new content in the timeline. A tree "contains" (t, v)
 * if it has every content of timeline t up to version v, or a newer content that replaced it. */
#pragma once

#include "base/bytes.h"

#include <stddef.h>
#include <stdint.h>

/* Identifies a change by its timeline (one uninterrupted run of one primary) and its version number within
 * that timeline. */
struct version_stamp {
        uint64_t timeline; /* 0 for a local change that did not come from any primary */
        uint64_t version;
};

/* A special version for a replica's copy of a file that the primary has stopped replicating (ITEM_SKIPPED),
 * such as the disk image of a virtual machine that was started. The same primary may replace that copy like
 * any older version. No other timeline's history includes this version, because only that primary has the
 * file's later state. */
#define VERSION_SKIPPED INT64_MAX

#define TIMELINES_MAX 64

/* The change history of a mirrored directory: the timelines (runs of a primary) whose changes it has, each up
 * to a version. Sorted by timeline number. Beyond TIMELINES_MAX, the oldest timeline is dropped, and its
 * files then count as changes that the primary does not know. */
struct timelines {
        size_t count;
        struct version_stamp entries[TIMELINES_MAX];
};

bool timelines_contain(const struct timelines *l, struct version_stamp s);
/* Returns the newest timeline with its version, or {0}. This is the position by which replicas are compared
 * (mirror rule M19). */
struct version_stamp timelines_newest(const struct timelines *l);
/* Returns a negative value, 0 or a positive value if `a` is older than, equal to or newer than `b`. */
int timelines_compare_stamps(struct version_stamp a, struct version_stamp b);
/* Records in the history `l` that the timeline `s.timeline` ends at `s.version`. The timeline is added if it
 * is not there yet. */
void timelines_set_version(struct timelines *l, struct version_stamp s);
/* Reduces the history `l` to the changes that are also in `other`. Used when a replica switches to a new
 * primary, whose history is `other` (mirror rule M18). */
void timelines_intersect(struct timelines *l, const struct timelines *other);
/* Returns the number for a new timeline, which is higher than all timelines in `l` and than `heard`, the
 * newest timeline that another node has reported. `random` only makes the number unique
 * (cluster/replication/mirror_timeline.h). */
uint64_t timelines_next_id(const struct timelines *l, uint64_t heard, uint16_t random);
/* Returns true if `l` has any part of the timeline, or might have dropped it because of its age. */
bool timelines_may_include(const struct timelines *l, uint64_t timeline);
/* Returns true if a node whose newest timeline is `seen` has taken another course than the primary of the
 * timeline `line`, whose history is `l`, and nothing has decided against that node (mirror rule M32). A later
 * takeover decides unless `strict` is set; an operator's choice always does. */
bool timelines_is_fork(const struct timelines *l, uint64_t line, uint64_t seen, bool strict);
/* Returns the newest timeline in which a file changed, or 0. */
uint64_t timelines_last_changed(const struct timelines *l);

#define TIMELINES_ENCODED_MAX (2 + TIMELINES_MAX * 16)
void timelines_encode(struct writer *w, const struct timelines *l);
/* Decodes a list of timelines. The reader fails if there are too many timelines or they are out of order. */
void timelines_decode(struct reader *r, struct timelines *ret_lines);
