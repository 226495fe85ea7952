/* Tracks which writes the copies of one group's data have in common. The write history is a tree of
 * timelines. Each promotion starts a new timeline, which forks from its parent at some write. */
#pragma once

#include <stdint.h>

/* A replication position: a timeline, and the number of writes from the beginning of the history. */
struct timeline_position {
        uint32_t timeline, offset;
};

struct timeline_tree {
        struct timeline *timeline;
        uint32_t count, capacity;
};

/* Returns the last write that both positions contain. */
struct timeline_position timeline_common_ancestor(const struct timeline_tree *h, struct timeline_position a,
                                                  struct timeline_position b);
/* Returns whether a database at the position `all` contains the write at the position `write`. */
bool timeline_contains(const struct timeline_tree *h, struct timeline_position all,
                       struct timeline_position write);
/* Returns the position of write number `at` in the history of `p`, or `p` itself if it has no more than `at`
 * writes. */
struct timeline_position timeline_position_at(const struct timeline_tree *h, struct timeline_position p,
                                              uint32_t at);
/* Starts a new timeline at *p, and moves *p to that timeline. */
void timeline_fork(struct timeline_tree *h, struct timeline_position *p);
void timeline_tree_free(struct timeline_tree *h);
