/* A timer queue for the tens of thousands of checks in haven-checker. It is a binary heap whose members store
 * their own position.
 *
 * Each entry has a time window: it may run from `from_ms`, and must run by `by_ms`. When one entry must run,
 * others that may run are handled with it, so that the process wakes up less often. The heap is ordered by
 * `by_ms` and does not own its members. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct timer_entry {
        uint64_t earliest_ms;
        size_t heap_index; /* Position in the heap, or 0 if not queued. Private to the heap. */
};

struct timer_heap {
        struct timer_heap_slot {
                uint64_t deadline_ms; /* Stored here to avoid a cache miss for each comparison. */
                struct timer_entry *entry;
        } *slot; /* Indexed from 1. */
        size_t count, capacity;
};

/* Adds a timer that may fire from `from_ms` and must fire by `by_ms`, which must not be earlier. The entry
 * must not be in the heap yet. Returns 0 or -ENOMEM. */
int timer_heap_add(struct timer_heap *h, struct timer_entry *entry, uint64_t from_ms, uint64_t by_ms);
/* Changes the earliest (`from_ms`) and latest (`by_ms`) firing time of an entry that is in the heap. */
void timer_heap_reschedule(struct timer_heap *h, struct timer_entry *entry, uint64_t from_ms, uint64_t by_ms);
/* Removes an entry. Does nothing if the entry is not queued. */
void timer_heap_remove(struct timer_heap *h, struct timer_entry *entry);
/* Returns the entry with the earliest deadline and stores that deadline in `ret_by_ms`. Returns NULL if the
 * heap is empty. */
struct timer_entry *timer_heap_peek(const struct timer_heap *h, uint64_t *ret_by_ms);
void timer_heap_free(struct timer_heap *h);
