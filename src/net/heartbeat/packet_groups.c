/* Encodes and decodes the reports on groups in a heartbeat (packet_groups.h). */
#include "net/heartbeat/packet_groups.h"

#include "net/heartbeat/section.h"

#include <assert.h>

/* Flags in the upper four bits of the state byte in SECTION_HOLDS. */
enum {
        HOLD_FLAG_UNFIT = 1U << 4,
        HOLD_FLAG_START_FAILED = 1U << 5,
        HOLD_FLAG_REFUSED = 1U << 6,
        HOLD_FLAG_SEALED = 1U << 7, /* `sealed` follows; otherwise it equals `epoch` */
};

void packet_put_holds(struct writer *w, const struct message *m)
{
        assert(m->hold_count <= DOCUMENT_GROUPS_MAX);
        if (m->hold_count == 0)
                return;
        uint8_t *content = field_begin(w, SECTION_HOLDS);
        for (size_t i = 0; i < m->hold_count; i++) {
                const struct hold *h = &m->hold[i];
                unsigned state = (unsigned)h->state;
                state |= h->unfit ? HOLD_FLAG_UNFIT : 0U;
                state |= h->start_failed ? HOLD_FLAG_START_FAILED : 0U;
                state |= h->refused ? HOLD_FLAG_REFUSED : 0U;
                state |= epoch_equal(h->epoch, h->sealed) ? 0U : HOLD_FLAG_SEALED;
                put_u32(w, h->group);
                put_u8(w, (uint8_t)state);
                put_epoch(w, h->epoch);
                if (state & HOLD_FLAG_SEALED)
                        put_epoch(w, h->sealed);
        }
        part_end(w, content);
}

void packet_put_migrations(struct writer *w, const struct message *m)
{
        bool any = false;

        for (size_t i = 0; i < m->hold_count; i++)
                any |= m->hold[i].migration != MIGRATION_NONE;
        if (!any)
                return;
        uint8_t *content = field_begin(w, SECTION_MIGRATIONS);
        for (const struct hold *h = m->hold; h < m->hold + m->hold_count; h++) {
                if (h->migration == MIGRATION_NONE)
                        continue;
                put_u32(w, h->group);
                put_u8(w, (uint8_t)h->migration);
                put_epoch(w, h->migration_epoch);
        }
        part_end(w, content);
}

void packet_put_frozen(struct writer *w, const struct message *m)
{
        const struct hold *h = m->hold, *end = m->hold + m->hold_count;

        while (h < end && h->freeze == FREEZE_NONE)
                h++;
        if (h == end)
                return;
        uint8_t *content = field_begin(w, SECTION_FROZEN);
        for (; h < end; h++)
                if (h->freeze != FREEZE_NONE) {
                        put_u32(w, h->group);
                        put_u8(w, (uint8_t)h->freeze);
                }
        part_end(w, content);
}

static struct hold *find_hold(struct message *m, uint32_t group)
{
        for (size_t i = 0; i < m->hold_count; i++)
                if (m->hold[i].group == group)
                        return &m->hold[i];
        return NULL;
}

void packet_get_holds(struct reader *r, struct message *m, bool *good)
{
        while (*good && !r->failed && reader_left(r) > 0) {
                if (m->hold_count == DOCUMENT_GROUPS_MAX) {
                        *good = false;
                        return;
                }
                struct hold *h = &m->hold[m->hold_count];
                h->group = get_u32(r);
                uint8_t state = get_u8(r);
                h->state = state & 0x0f;
                h->unfit = (state & HOLD_FLAG_UNFIT) != 0;
                h->start_failed = (state & HOLD_FLAG_START_FAILED) != 0;
                h->refused = (state & HOLD_FLAG_REFUSED) != 0;
                h->epoch = get_epoch(r);
                h->sealed = state & HOLD_FLAG_SEALED ? get_epoch(r) : h->epoch;
                *good = h->state <= HOLD_FAILED && !find_hold(m, h->group);
                m->hold_count++;
        }
}

void packet_get_migrations(struct reader *r, struct message *m, bool *good)
{
        while (*good && !r->failed && reader_left(r) > 0) {
                struct hold *h = find_hold(m, get_u32(r));
                uint8_t phase = get_u8(r);
                struct epoch epoch = get_epoch(r);
                *good = h && !h->migration && phase != MIGRATION_NONE && phase < MIGRATION_PHASES;
                if (*good) {
                        h->migration = phase;
                        h->migration_epoch = epoch;
                }
        }
}

void packet_get_frozen(struct reader *r, struct message *m, bool *good)
{
        while (*good && !r->failed && reader_left(r) > 0) {
                struct hold *h = find_hold(m, get_u32(r));
                uint8_t phase = get_u8(r);
                *good = h && !h->freeze && phase != FREEZE_NONE && phase < FREEZE_PHASES;
                if (*good)
                        h->freeze = phase;
        }
}
