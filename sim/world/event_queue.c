/* The basic mechanisms of a simulated world: random numbers, node clocks, and the queue of future events (the
 * agenda). */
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

bool world_chance(struct world *w, double p)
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

int64_t machine_truth(const struct machine *m, instant t)
{
        if (t.us > INT64_MAX / 4)
                return INT64_MAX;
        return (int64_t)((double)(t.us - m->clock_offset) * m->clock_inverse) + 1;
}

/* --- The agenda, a binary heap of future events --- */

static bool earlier(const struct agenda_entry *a, const struct agenda_entry *b)
{
        if (a->at != b->at)
                return a->at < b->at;
        return a->since != b->since ? (int32_t)(a->since - b->since) < 0 : (int32_t)(a->order - b->order) < 0;
}

static void *resize(void *old, size_t count, size_t size)
{
        void *new = realloc(old, count * size);

        assert(new);
        return new;
}

static uint32_t take_slot(struct world *w, const struct happening *h)
{
        if (w->slot_free_count == 0 && w->slot_used == w->slot_room) {
                w->slot_room = w->slot_room * 2 + 512;
                assert(w->slot_room < EVENTS_MAX);
                w->agenda = resize(w->agenda, w->slot_room, sizeof(*w->agenda));
                w->slot = resize(w->slot, w->slot_room, sizeof(*w->slot));
                w->slot_free = resize(w->slot_free, w->slot_room, sizeof(*w->slot_free));
        }
        uint32_t slot = w->slot_free_count ? w->slot_free[--w->slot_free_count] : w->slot_used++;
        w->slot[slot] = *h;
        return slot;
}

static void put(struct world *w, struct happening *h)
{
        struct agenda_entry e = {
                .at = h->at, .since = h->since, .order = (uint32_t)w->order++, .slot = take_slot(w, h)};
        size_t i = w->event_count++;

        while (i > 0 && earlier(&e, &w->agenda[(i - 1) / 2])) {
                w->agenda[i] = w->agenda[(i - 1) / 2];
                i = (i - 1) / 2;
        }
        w->agenda[i] = e;
}

void world_happen(struct world *w, span in, struct happening h)
{
        h.at = w->now + in.us;
        h.since = (uint32_t)w->now;
        put(w, &h);
}

struct happening world_next_happening(struct world *w)
{
        struct agenda_entry top = w->agenda[0], last = w->agenda[--w->event_count];
        size_t i = 0;

        for (;;) {
                size_t child = 2 * i + 1;
                if (child >= w->event_count)
                        break;
                if (child + 1 < w->event_count)
                        child += earlier(&w->agenda[child + 1], &w->agenda[child]);
                if (!earlier(&w->agenda[child], &last))
                        break;
                w->agenda[i] = w->agenda[child];
                i = child;
        }
        w->agenda[i] = last;
        w->slot_free[w->slot_free_count++] = top.slot;
        return w->slot[top.slot];
}

/* --- Packets that are queued for a paused core --- */

#define LOOKS_US 200

void machine_keep(struct world *w, struct machine *m, const struct happening *h)
{
        uint32_t *place = &m->waiting;
        /* Keep the queue in the order in which the packets would arrive if each were retried every LOOKS_US.
         * Some queued packets may be retried at the same instants as this one. This packet goes before them
         * if it was sent before their latest retry, because simultaneous events fire in the order of
         * scheduling. */
        bool ahead = (int32_t)(h->since - (uint32_t)(h->at - LOOKS_US)) < 0;
        uint32_t slot = take_slot(w, h);

        while (*place) {
                struct happening *other = &w->slot[*place - 1];
                if (ahead && other->at < h->at && (h->at - other->at) % LOOKS_US == 0)
                        break;
                place = &other->next;
        }
        w->slot[slot].next = *place;
        *place = slot + 1;
}

void machine_wakes(struct world *w, struct machine *m, int64_t from)
{
        m->paused = false;
        while (m->waiting) {
                uint32_t slot = m->waiting - 1;
                struct happening h = w->slot[slot];
                int64_t looks = (from - h.at + LOOKS_US - 1) / LOOKS_US;
                m->waiting = h.next;
                w->slot_free[w->slot_free_count++] = slot;
                h.at += (looks > 0 ? looks : 1) * LOOKS_US;
                h.since = (uint32_t)(h.at - LOOKS_US);
                h.next = 0;
                put(w, &h);
        }
}
