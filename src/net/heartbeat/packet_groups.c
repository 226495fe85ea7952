/* Encodes and decodes the reports on groups in a heartbeat (packet_groups.h). */
#include "net/heartbeat/packet_groups.h"

#include "net/heartbeat/section.h"

#include <assert.h>

/* Flags in the upper four bits of the state byte in SECTION_GROUP_REPORTS. */
enum {
        GROUP_FLAG_DEGRADED = 1U << 4,
        GROUP_FLAG_START_FAILED = 1U << 5,
        GROUP_FLAG_ADDRESS_CONFLICT = 1U << 6,
        /* The highest epoch that the node will never start again (group_report.sealed) is encoded too.
         * Without this flag, it equals group_report.epoch. */
        GROUP_FLAG_HAS_SEALED_EPOCH = 1U << 7,
};

void packet_encode_group_reports(struct writer *w, const struct message *m)
{
        assert(m->group_count <= DOCUMENT_GROUPS_MAX);
        if (m->group_count == 0)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_GROUP_REPORTS);
        for (size_t i = 0; i < m->group_count; i++) {
                const struct group_report *h = &m->group[i];
                unsigned state = (unsigned)h->state;
                state |= h->degraded ? GROUP_FLAG_DEGRADED : 0U;
                state |= h->start_failed ? GROUP_FLAG_START_FAILED : 0U;
                state |= h->refused ? GROUP_FLAG_ADDRESS_CONFLICT : 0U;
                state |= epoch_equal(h->epoch, h->sealed) ? 0U : GROUP_FLAG_HAS_SEALED_EPOCH;
                writer_put_u32(w, h->group);
                writer_put_u8(w, (uint8_t)state);
                packet_encode_epoch(w, h->epoch);
                if (state & GROUP_FLAG_HAS_SEALED_EPOCH)
                        packet_encode_epoch(w, h->sealed);
        }
        writer_end_part(w, content);
}

void packet_encode_migrations(struct writer *w, const struct message *m)
{
        bool any = false;

        for (size_t i = 0; i < m->group_count; i++)
                any |= m->group[i].migration != MIGRATION_NONE;
        if (!any)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_MIGRATIONS);
        for (const struct group_report *h = m->group; h < m->group + m->group_count; h++) {
                if (h->migration == MIGRATION_NONE)
                        continue;
                writer_put_u32(w, h->group);
                writer_put_u8(w, (uint8_t)h->migration);
                packet_encode_epoch(w, h->migration_epoch);
        }
        writer_end_part(w, content);
}

void packet_encode_frozen_groups(struct writer *w, const struct message *m)
{
        const struct group_report *h = m->group, *end = m->group + m->group_count;

        while (h < end && h->freeze == FREEZE_NONE)
                h++;
        if (h == end)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_FROZEN);
        for (; h < end; h++)
                if (h->freeze != FREEZE_NONE) {
                        writer_put_u32(w, h->group);
                        writer_put_u8(w, (uint8_t)h->freeze);
                }
        writer_end_part(w, content);
}

static struct group_report *find_group_report(struct message *m, uint32_t group)
{
        for (size_t i = 0; i < m->group_count; i++)
                if (m->group[i].group == group)
                        return &m->group[i];
        return NULL;
}

void packet_decode_group_reports(struct reader *r, struct message *m, bool *good)
{
        while (*good && !r->failed && reader_remaining(r) > 0) {
                if (m->group_count == DOCUMENT_GROUPS_MAX) {
                        *good = false;
                        return;
                }
                struct group_report *h = &m->group[m->group_count];
                h->group = reader_get_u32(r);
                uint8_t state = reader_get_u8(r);
                h->state = state & 0x0f;
                h->degraded = (state & GROUP_FLAG_DEGRADED) != 0;
                h->start_failed = (state & GROUP_FLAG_START_FAILED) != 0;
                h->refused = (state & GROUP_FLAG_ADDRESS_CONFLICT) != 0;
                h->epoch = packet_decode_epoch(r);
                h->sealed = state & GROUP_FLAG_HAS_SEALED_EPOCH ? packet_decode_epoch(r) : h->epoch;
                *good = h->state <= OWNERSHIP_FAILED && !find_group_report(m, h->group);
                m->group_count++;
        }
}

void packet_decode_migrations(struct reader *r, struct message *m, bool *good)
{
        while (*good && !r->failed && reader_remaining(r) > 0) {
                struct group_report *h = find_group_report(m, reader_get_u32(r));
                uint8_t phase = reader_get_u8(r);
                struct epoch epoch = packet_decode_epoch(r);
                *good = h && !h->migration && phase != MIGRATION_NONE && phase < MIGRATION_PHASE_COUNT;
                if (*good) {
                        h->migration = phase;
                        h->migration_epoch = epoch;
                }
        }
}

void packet_decode_frozen_groups(struct reader *r, struct message *m, bool *good)
{
        while (*good && !r->failed && reader_remaining(r) > 0) {
                struct group_report *h = find_group_report(m, reader_get_u32(r));
                uint8_t phase = reader_get_u8(r);
                *good = h && !h->freeze && phase != FREEZE_NONE && phase < FREEZE_PHASE_COUNT;
                if (*good)
                        h->freeze = phase;
        }
}

void packet_encode_partial_groups(struct writer *w, const struct message *m)
{
        uint8_t *content = NULL;

        for (const struct group_report *h = m->group; h < m->group + m->group_count; h++) {
                if (h->partial == 0)
                        continue;
                if (content == NULL)
                        content = writer_begin_field(w, SECTION_PARTIAL);
                writer_put_u32(w, h->group);
                writer_put_u8(w, h->partial);
        }
        if (content != NULL)
                writer_end_part(w, content);
}

void packet_decode_partial_groups(struct reader *r, struct message *m, bool *good)
{
        while (*good && !r->failed && reader_remaining(r) > 0) {
                struct group_report *h = find_group_report(m, reader_get_u32(r));
                uint8_t partial = reader_get_u8(r);
                *good = h && !h->partial && partial != 0;
                if (*good)
                        h->partial = partial;
        }
}

void packet_encode_kept_connections(struct writer *w, const struct message *m)
{
        uint8_t *content = NULL;

        for (const struct group_report *h = m->group; h < m->group + m->group_count; h++) {
                if (h->kept == 0)
                        continue;
                if (content == NULL)
                        content = writer_begin_field(w, SECTION_KEPT);
                writer_put_u32(w, h->group);
                writer_put_u32(w, h->kept);
        }
        if (content != NULL)
                writer_end_part(w, content);
}

void packet_decode_kept_connections(struct reader *r, struct message *m, bool *good)
{
        while (*good && !r->failed && reader_remaining(r) > 0) {
                struct group_report *h = find_group_report(m, reader_get_u32(r));
                uint32_t kept = reader_get_u32(r);
                *good = h && !h->kept && kept != 0;
                if (*good)
                        h->kept = kept;
        }
}

#define PLANNED_FLAG_CHECKED_COMMAND 1

void packet_encode_planned(struct writer *w, const struct message *m)
{
        struct verification_masks masks = {0};

        for (size_t i = 0; i < m->group_count; i++)
                verification_add_to_masks(&masks, i, m->group[i].verification, m->group[i].pinned);
        if (!masks.pending && !masks.failed && !masks.pinned && !m->command.checked)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_PLANNED);
        writer_put_u8(w, m->command.checked ? PLANNED_FLAG_CHECKED_COMMAND : 0);
        writer_put_u64(w, masks.pending);
        writer_put_u64(w, masks.failed);
        writer_put_u64(w, masks.pinned);
        writer_end_part(w, content);
}

void packet_decode_planned(struct reader *r, struct message *m)
{
        struct verification_masks masks;

        m->command.checked = reader_get_u8(r) & PLANNED_FLAG_CHECKED_COMMAND;
        masks.pending = reader_get_u64(r);
        masks.failed = reader_get_u64(r);
        masks.pinned = reader_get_u64(r);
        for (size_t i = 0; i < m->group_count; i++) {
                m->group[i].verification = verification_from_masks(&masks, i);
                m->group[i].pinned = masks.pinned >> i & 1;
        }
}
