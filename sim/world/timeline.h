/* Tracks which writes the copies of one group's data have in common. The write history is a tree of
 * timelines. Each promotion starts a new timeline, which forks from its parent at some write. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* A replication position: a timeline, and the number of writes from the beginning of the history. */
struct place {
        uint32_t line, at;
};

struct history {
        struct line *line;
        uint32_t count, room;
};

/* Returns the last write that both positions contain. */
struct place history_meet(const struct history *h, struct place a, struct place b);
/* Returns whether a copy at position `all` contains `write`. */
bool history_has(const struct history *h, struct place all, struct place write);
/* Returns the position of write number `at` in the history of `p`, or `p` itself if it has no more than `at`
 * writes. */
struct place history_up_to(const struct history *h, struct place p, uint32_t at);
/* Starts a new timeline at *p, and moves *p to that timeline. */
void history_branch(struct history *h, struct place *p);
void history_end(struct history *h);
