/* A timer queue for the tens of thousands of checks in haven-checker. It is a binary heap whose members store
 * their own position.
 *
 * Each entry has a time window: it may run from `from_ms`, and must run by `by_ms`. When one entry must run,
 * others that may run are handled with it, so that the process wakes up less often. The heap is ordered by
 * `by_ms` and does not own its members. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct due {
        uint64_t from_ms;
        size_t place; /* Position in the heap, or 0 if not queued. Private to the heap. */
};

struct due_heap {
        struct due_member {
                uint64_t by_ms; /* Stored here to avoid a cache miss for each comparison. */
                struct due *due;
        } * at; /* Indexed from 1. */
        size_t count, room;
};

/* Adds an entry that is not queued. `by_ms` must not be before `from_ms`. Returns 0 or -ENOMEM. */
int due_add(struct due_heap *h, struct due *d, uint64_t from_ms, uint64_t by_ms);
/* Changes the time window of a queued entry. */
void due_move(struct due_heap *h, struct due *d, uint64_t from_ms, uint64_t by_ms);
/* Removes an entry. Does nothing if the entry is not queued. */
void due_remove(struct due_heap *h, struct due *d);
/* Returns the entry with the earliest deadline and stores that deadline in `ret_by_ms`. Returns NULL if the
 * heap is empty. */
struct due *due_first(const struct due_heap *h, uint64_t *ret_by_ms);
void due_done(struct due_heap *h);
