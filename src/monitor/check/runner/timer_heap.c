/* The binary heap with which haven-checker schedules its probes and their timeouts. */
#include "monitor/check/runner/timer_heap.h"

#include "base/array.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

static void set_heap_slot(struct timer_heap *h, size_t place, struct timer_heap_slot m)
{
        h->slot[place] = m;
        m.entry->heap_index = place;
}

static void sift_up(struct timer_heap *h, size_t place, struct timer_heap_slot m)
{
        for (; place > 1 && h->slot[place / 2].deadline_ms > m.deadline_ms; place /= 2)
                set_heap_slot(h, place, h->slot[place / 2]);
        set_heap_slot(h, place, m);
}

static void sift_down(struct timer_heap *h, size_t place, struct timer_heap_slot m)
{
        for (;;) {
                size_t child = place * 2;

                if (child < h->count && h->slot[child + 1].deadline_ms < h->slot[child].deadline_ms)
                        child++;
                if (child > h->count || h->slot[child].deadline_ms >= m.deadline_ms)
                        break;
                set_heap_slot(h, place, h->slot[child]);
                place = child;
        }
        set_heap_slot(h, place, m);
}

static void restore_heap_order(struct timer_heap *h, size_t place, struct timer_heap_slot m)
{
        if (place > 1 && h->slot[place / 2].deadline_ms > m.deadline_ms)
                sift_up(h, place, m);
        else
                sift_down(h, place, m);
}

int timer_heap_add(struct timer_heap *h, struct timer_entry *entry, uint64_t from_ms, uint64_t by_ms)
{
        assert(entry->heap_index == 0 && from_ms <= by_ms);
        if (!ARRAY_RESERVE(h->slot, h->capacity, h->count + 2))
                return -ENOMEM;
        entry->earliest_ms = from_ms;
        h->count++;
        sift_up(h, h->count, (struct timer_heap_slot){.deadline_ms = by_ms, .entry = entry});
        return 0;
}

void timer_heap_reschedule(struct timer_heap *h, struct timer_entry *entry, uint64_t from_ms, uint64_t by_ms)
{
        assert(entry->heap_index != 0 && from_ms <= by_ms);
        entry->earliest_ms = from_ms;
        restore_heap_order(h, entry->heap_index,
                           (struct timer_heap_slot){.deadline_ms = by_ms, .entry = entry});
}

void timer_heap_remove(struct timer_heap *h, struct timer_entry *entry)
{
        size_t place = entry->heap_index;
        struct timer_heap_slot last;

        if (place == 0)
                return;
        last = h->slot[h->count--];
        entry->heap_index = 0;
        if (last.entry != entry)
                restore_heap_order(h, place, last);
}

struct timer_entry *timer_heap_peek(const struct timer_heap *h, uint64_t *ret_by_ms)
{
        if (h->count == 0)
                return nullptr;
        *ret_by_ms = h->slot[1].deadline_ms;
        return h->slot[1].entry;
}

void timer_heap_free(struct timer_heap *h)
{
        free(h->slot);
        *h = (struct timer_heap){0};
}
