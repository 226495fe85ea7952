/* The basic mechanisms of a simulated world: random numbers, node clocks, and the queue of future events. */
#include "world/world_internal.h"

#include <assert.h>
#include <stdlib.h>

/* --- Random numbers: xorshift64*, which is good enough for fault injection --- */

static uint64_t random_next(struct world *w)
{
        w->random ^= w->random >> 12;
        w->random ^= w->random << 25;
        w->random ^= w->random >> 27;
        return w->random * 2685821657736338717ULL;
}

uint32_t world_random(struct world *w, uint32_t below)
{
        return below ? (uint32_t)(random_next(w) >> 33) % below : 0;
}

bool world_random_bool(struct world *w, double p)
{
        return p > 0 && (double)(random_next(w) >> 11) / 9007199254740992.0 < p;
}

span world_random_span(struct world *w, span from, span to)
{
        return span_us(from.us + (to.us > from.us ? world_random(w, (uint32_t)(to.us - from.us)) : 0));
}

/* --- Clocks --- */

instant machine_clock(const struct world *w, const struct machine *m)
{
        return (instant){m->clock_offset + (int64_t)((double)w->now * m->clock_rate)};
}

int64_t machine_to_world_time(const struct machine *m, instant t)
{
        if (t.us > INT64_MAX / 4)
                return INT64_MAX;
        return (int64_t)((double)(t.us - m->clock_offset) * m->clock_inverse) + 1;
}

/* --- The agenda, a binary heap of future events --- */

static bool is_due_before(const struct event_queue_entry *a, const struct event_queue_entry *b)
{
        if (a->at != b->at)
                return a->at < b->at;
        return a->scheduled_at != b->scheduled_at ? (int32_t)(a->scheduled_at - b->scheduled_at) < 0
                                                  : (int32_t)(a->sequence - b->sequence) < 0;
}

static void *resize_array(void *old, size_t count, size_t size)
{
        void *new = realloc(old, count * size);

        assert(new);
        return new;
}

static uint32_t allocate_event_slot(struct world *w, const struct sim_event *h)
{
        if (w->slot_free_count == 0 && w->slot_used == w->slot_capacity) {
                w->slot_capacity = w->slot_capacity * 2 + 512;
                assert(w->slot_capacity < EVENTS_MAX);
                w->queue = resize_array(w->queue, w->slot_capacity, sizeof(*w->queue));
                w->slot = resize_array(w->slot, w->slot_capacity, sizeof(*w->slot));
                w->slot_free = resize_array(w->slot_free, w->slot_capacity, sizeof(*w->slot_free));
        }
        uint32_t slot = w->slot_free_count ? w->slot_free[--w->slot_free_count] : w->slot_used++;
        w->slot[slot] = *h;
        return slot;
}

static void push_event(struct world *w, struct sim_event *h)
{
        struct event_queue_entry e = {.at = h->at,
                                      .scheduled_at = h->scheduled_at,
                                      .sequence = (uint32_t)w->sequence++,
                                      .slot = allocate_event_slot(w, h)};
        size_t i = w->event_count++;

        while (i > 0 && is_due_before(&e, &w->queue[(i - 1) / 2])) {
                w->queue[i] = w->queue[(i - 1) / 2];
                i = (i - 1) / 2;
        }
        w->queue[i] = e;
}

void world_schedule_event(struct world *w, span in, struct sim_event h)
{
        h.at = w->now + in.us;
        h.scheduled_at = (uint32_t)w->now;
        push_event(w, &h);
}

struct sim_event world_pop_event(struct world *w)
{
        struct event_queue_entry top = w->queue[0], last = w->queue[--w->event_count];
        size_t i = 0;

        for (;;) {
                size_t child = 2 * i + 1;
                if (child >= w->event_count)
                        break;
                if (child + 1 < w->event_count)
                        child += is_due_before(&w->queue[child + 1], &w->queue[child]);
                if (!is_due_before(&w->queue[child], &last))
                        break;
                w->queue[i] = w->queue[child];
                i = child;
        }
        w->queue[i] = last;
        w->slot_free[w->slot_free_count++] = top.slot;
        return w->slot[top.slot];
}

/* --- Packets that are queued for a paused core --- */

#define DELIVERY_RETRY_US 200

void machine_defer_event(struct world *w, struct machine *m, const struct sim_event *h)
{
        uint32_t *place = &m->waiting;
        /* The queue stands in for retrying each packet every DELIVERY_RETRY_US, and must give the same
         * delivery order. Retries that fall on the same instant would fire in the order in which they were
         * scheduled. If this packet was sent more than one retry interval ago, it therefore goes before the
         * queued packets whose retries coincide with its arrival. */
        bool ahead = (int32_t)(h->scheduled_at - (uint32_t)(h->at - DELIVERY_RETRY_US)) < 0;
        uint32_t slot = allocate_event_slot(w, h);

        while (*place) {
                struct sim_event *other = &w->slot[*place - 1];
                if (ahead && other->at < h->at && (h->at - other->at) % DELIVERY_RETRY_US == 0)
                        break;
                place = &other->next;
        }
        w->slot[slot].next = *place;
        *place = slot + 1;
}

void machine_end_pause(struct world *w, struct machine *m, int64_t from)
{
        m->paused = false;
        while (m->waiting) {
                uint32_t slot = m->waiting - 1;
                struct sim_event h = w->slot[slot];
                int64_t retries = (from - h.at + DELIVERY_RETRY_US - 1) / DELIVERY_RETRY_US;
                m->waiting = h.next;
                w->slot_free[w->slot_free_count++] = slot;
                h.at += (retries > 0 ? retries : 1) * DELIVERY_RETRY_US;
                h.scheduled_at = (uint32_t)(h.at - DELIVERY_RETRY_US);
                h.next = 0;
                push_event(w, &h);
        }
}
