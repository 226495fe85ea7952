/* Encodes and decodes the body of a heartbeat packet (packet.h). section.h lists its sections. */
#include "net/heartbeat/packet.h"

#include "base/bytes.h"
#include "cluster/message.h"
#include "cluster/version.h"
#include "net/heartbeat/section.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

/* Flags in the fixed part of the body. Receivers ignore unknown bits. */
enum {
        FLAG_WANTS_ACK = 1U << 0,
        FLAG_WANTS_GRANT = 1U << 1,
        FLAG_READMITS = 1U << 2,
        FLAG_INVALID_VOTER = 1U << 3,
        FLAG_LEAVING = 1U << 4,
        FLAG_RESIGNED = 1U << 5,
        FLAG_IS_LEADER = 1U << 6,
        FLAG_LEFT = 1U << 7,
        FLAG_DETACHED = 1U << 8,
};

enum { BALLOT_FLAG_REPLY = 1U << 0, BALLOT_FLAG_GRANTED = 1U << 1, BALLOT_FLAGS_MASK = 3 };

/* Flags in the upper four bits of the state byte in SECTION_REPLICA_REPORTS. */
enum {
        REPLICA_FLAG_NEW = 1U << 4,
        REPLICA_FLAG_SETTLED = 1U << 5,
        REPLICA_FLAG_PRIMARY_EXITED = 1U << 6,
        /* The fields `requested`, `serial` and `epoch` of struct replica_report follow. */
        REPLICA_FLAG_HAS_REQUEST = 1U << 7,
};

static const char *const result_names[PACKET_RESULT_COUNT] = {
#define PACKET_RESULT(result, name, hint) [result] = (name),
#include "net/heartbeat/packet_results.def"
#undef PACKET_RESULT
};

/* Flags in the upper four bits of the state byte in SECTION_GROUP_REPORTS. */
enum {
        GROUP_FLAG_DEGRADED = 1U << 4,
        GROUP_FLAG_START_FAILED = 1U << 5,
        GROUP_FLAG_ADDRESS_CONFLICT = 1U << 6,
        /* The highest epoch that the node will never start again (group_report.sealed) is encoded too.
         * Without this flag, it equals group_report.epoch. */
        GROUP_FLAG_HAS_SEALED_EPOCH = 1U << 7,
};

/* Each encoder writes nothing if its section would be empty. Each decoder clears `*good` on an invalid
 * value. */
static void packet_encode_group_reports(struct writer *w, const struct message *m)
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
                epoch_put(w, h->epoch);
                if (state & GROUP_FLAG_HAS_SEALED_EPOCH)
                        epoch_put(w, h->sealed);
        }
        writer_end_part(w, content);
}

static void packet_encode_migrations(struct writer *w, const struct message *m)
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
                epoch_put(w, h->migration_epoch);
        }
        writer_end_part(w, content);
}

static void packet_encode_frozen_groups(struct writer *w, const struct message *m)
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
        return nullptr;
}

static void packet_decode_group_reports(struct reader *r, struct message *m, bool *good)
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
                h->epoch = epoch_get(r);
                h->sealed = state & GROUP_FLAG_HAS_SEALED_EPOCH ? epoch_get(r) : h->epoch;
                *good = h->state <= OWNERSHIP_FAILED && !find_group_report(m, h->group);
                m->group_count++;
        }
}

static void packet_decode_migrations(struct reader *r, struct message *m, bool *good)
{
        while (*good && !r->failed && reader_remaining(r) > 0) {
                struct group_report *h = find_group_report(m, reader_get_u32(r));
                uint8_t phase = reader_get_u8(r);
                struct epoch epoch = epoch_get(r);
                *good = h && !h->migration && phase != MIGRATION_NONE && phase < MIGRATION_PHASE_COUNT;
                if (*good) {
                        h->migration = phase;
                        h->migration_epoch = epoch;
                }
        }
}

static void packet_decode_frozen_groups(struct reader *r, struct message *m, bool *good)
{
        while (*good && !r->failed && reader_remaining(r) > 0) {
                struct group_report *h = find_group_report(m, reader_get_u32(r));
                uint8_t phase = reader_get_u8(r);
                *good = h && !h->freeze && phase != FREEZE_NONE && phase < FREEZE_PHASE_COUNT;
                if (*good)
                        h->freeze = phase;
        }
}

/* In SECTION_PARTIAL: no address is missing, but the sender would serve no clients. */
#define PARTIAL_OUT_OF_SERVICE PARTIAL_DEGRADED

static void packet_encode_partial_groups(struct writer *w, const struct message *m)
{
        uint8_t *content = nullptr;

        for (const struct group_report *h = m->group; h < m->group + m->group_count; h++) {
                if (h->partial == 0 && !h->out_of_service)
                        continue;
                if (content == nullptr)
                        content = writer_begin_field(w, SECTION_PARTIAL);
                writer_put_u32(w, h->group);
                writer_put_u8(w, h->out_of_service ? PARTIAL_OUT_OF_SERVICE : h->partial);
        }
        if (content != nullptr)
                writer_end_part(w, content);
}

static void packet_decode_partial_groups(struct reader *r, struct message *m, bool *good)
{
        while (*good && !r->failed && reader_remaining(r) > 0) {
                struct group_report *h = find_group_report(m, reader_get_u32(r));
                uint8_t partial = reader_get_u8(r);
                *good = h && !h->partial && !h->out_of_service && partial != 0;
                if (*good && partial == PARTIAL_OUT_OF_SERVICE)
                        h->out_of_service = true;
                else if (*good)
                        h->partial = partial;
        }
}

/* Encodes SECTION_KEPT or SECTION_REPAIRS. */
static void encode_group_numbers(struct writer *w, const struct message *m, uint8_t tag)
{
        uint8_t *content = nullptr;

        for (const struct group_report *h = m->group; h < m->group + m->group_count; h++) {
                uint32_t number = tag == SECTION_KEPT ? h->kept : h->repair;
                if (number == 0)
                        continue;
                if (content == nullptr)
                        content = writer_begin_field(w, tag);
                writer_put_u32(w, h->group);
                writer_put_u32(w, number);
        }
        if (content != nullptr)
                writer_end_part(w, content);
}

static void decode_group_numbers(struct reader *r, struct message *m, uint8_t tag, bool *good)
{
        while (*good && !r->failed && reader_remaining(r) > 0) {
                struct group_report *h = find_group_report(m, reader_get_u32(r));
                uint32_t number = reader_get_u32(r);
                uint32_t *field = !h ? nullptr : tag == SECTION_KEPT ? &h->kept : &h->repair;
                *good = field && *field == 0 && number != 0;
                if (*good)
                        *field = number;
        }
}

#define PLANNED_FLAG_CHECKED_COMMAND 1

static void packet_encode_planned(struct writer *w, const struct message *m)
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

static void packet_decode_planned(struct reader *r, struct message *m)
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

static void encode_delayed_stops(struct writer *w, const struct message *m)
{
        uint64_t waiting = 0, serving = 0;

        for (size_t i = 0; i < m->group_count; i++) {
                waiting |= (uint64_t)m->group[i].awaits_programs << i;
                serving |= (uint64_t)m->group[i].still_serves << i;
        }
        if (!waiting && !serving)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_DELAYED_STOPS);
        writer_put_u64(w, waiting);
        writer_put_u64(w, serving);
        writer_end_part(w, content);
}

static void decode_delayed_stops(struct reader *r, struct message *m)
{
        uint64_t waiting = reader_get_u64(r), serving = reader_get_u64(r);

        for (size_t i = 0; i < m->group_count; i++) {
                m->group[i].awaits_programs = waiting >> i & 1;
                m->group[i].still_serves = serving >> i & 1;
        }
}

const char *packet_result_name(enum packet_result refusal)
{
        assert(refusal < PACKET_RESULT_COUNT);
        return result_names[refusal];
}

/* --- Encoding --- */

static void encode_span(struct writer *w, span s)
{
        assert(s.us >= 0 && s.us <= SPAN_FOREVER.us);
        writer_put_u64(w, (uint64_t)s.us);
}

static void encode_fixed_part(struct writer *w, const struct message *m)
{
        unsigned flags = 0;

        flags |= m->wants_ack ? FLAG_WANTS_ACK : 0U;
        flags |= m->wants_grant ? FLAG_WANTS_GRANT : 0U;
        flags |= m->readmits ? FLAG_READMITS : 0U;
        flags |= m->invalid_voter ? FLAG_INVALID_VOTER : 0U;
        flags |= m->leaving ? FLAG_LEAVING : 0U;
        flags |= m->resigned ? FLAG_RESIGNED : 0U;
        flags |= m->is_leader ? FLAG_IS_LEADER : 0U;
        flags |= m->left ? FLAG_LEFT : 0U;
        flags |= m->detached ? FLAG_DETACHED : 0U;

        writer_put_u8(w, m->from);
        writer_put_u8(w, m->to);
        writer_put_u64(w, m->incarnation.boot);
        writer_put_u32(w, m->incarnation.core);
        writer_put_u32(w, m->seq);
        writer_put_u32(w, m->members);
        writer_put_u64(w, m->config);
        writer_put_u8(w, m->feature_level);
        writer_put_u8(w, m->working_links);
        writer_put_u16(w, (uint16_t)flags);
        writer_put_u32(w, m->term);
        writer_put_u8(w, m->leader);
        version_put(w, m->newest);
}

static void encode_node_ids(struct writer *w, const struct message *m)
{
        if (m->from_id == 0)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_NODE_IDS);
        writer_put_u32(w, m->from_id);
        writer_put_u32(w, m->to_id);
        writer_end_part(w, content);
}

static void encode_echo(struct writer *w, const struct message_echo *e)
{
        if (e->incarnation.boot == 0 && e->incarnation.core == 0 && e->seq == 0)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_ECHO);
        writer_put_u64(w, e->incarnation.boot);
        writer_put_u32(w, e->incarnation.core);
        writer_put_u32(w, e->seq);
        writer_end_part(w, content);
}

static void encode_committed_version(struct writer *w, const struct message *m)
{
        if (version_equal(m->committed, m->newest))
                return;
        uint8_t *content = writer_begin_field(w, SECTION_COMMITTED);
        version_put(w, m->committed);
        writer_end_part(w, content);
}

static void encode_ack(struct writer *w, const struct heartbeat_ack *a)
{
        if (!a->present)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_ACK);
        writer_put_u32(w, a->term);
        writer_put_u32(w, a->seq);
        writer_end_part(w, content);
}

static void encode_lease_grant(struct writer *w, const struct lease_grant *g)
{
        if (!g->present)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_GRANT);
        writer_put_u32(w, g->seq);
        encode_span(w, g->length);
        version_put(w, g->version);
        writer_end_part(w, content);
}

static void encode_ballot(struct writer *w, const struct ballot *b)
{
        if (b->type == BALLOT_NONE)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_BALLOT);
        writer_put_u8(w, (uint8_t)b->type);
        writer_put_u8(w,
                      (uint8_t)((b->reply ? BALLOT_FLAG_REPLY : 0) | (b->granted ? BALLOT_FLAG_GRANTED : 0)));
        writer_put_u32(w, b->term);
        encode_span(w, b->age);
        writer_end_part(w, content);
}

static void encode_command(struct writer *w, const struct cluster_command *command)
{
        if (command->type == COMMAND_NONE)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_COMMAND);
        writer_put_u8(w, (uint8_t)command->type);
        writer_put_u32(w, command->id);
        writer_put_u32(w, command->group);
        writer_put_u8(w, command->node);
        encode_span(w, command->duration);
        if (command_is_scoped_maintenance(command->type))
                writer_put_u32(w, command->resource);
        writer_end_part(w, content);
}

static void encode_command_result(struct writer *w, const struct cluster_command_result *result)
{
        if (result->id == 0)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_COMMAND_RESULT);
        writer_put_u32(w, result->id);
        writer_put_u8(w, (uint8_t)result->error);
        writer_end_part(w, content);
}

static void encode_replicated_state(struct writer *w, const struct message *m)
{
        if (!m->has_document)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_DOCUMENT);
        int n = w->failed ? -EMSGSIZE : document_encode(&m->document, w->at, (size_t)(w->end - w->at));
        if (n < 0) {
                w->failed = true;
                return;
        }
        w->at += n;
        writer_end_part(w, content);
}

static void encode_watchdog_timeout(struct writer *w, span watchdog)
{
        if (watchdog.us == 0)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_WATCHDOG);
        encode_span(w, watchdog);
        writer_end_part(w, content);
}

static void encode_readiness(struct writer *w, const struct message *m)
{
        if (m->disk_error == 0 && m->not_ready == 0)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_READINESS);
        writer_put_u8(w, m->disk_error);
        writer_put_u64(w, m->not_ready);
        writer_end_part(w, content);
}

static void encode_replica_reports(struct writer *w, const struct message *m)
{
        assert(m->replica_count <= DOCUMENT_GROUPS_MAX);
        if (m->replica_count == 0)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_REPLICA_REPORTS);
        for (size_t i = 0; i < m->replica_count; i++) {
                const struct replica_report *k = &m->replica[i];
                unsigned state = (unsigned)k->state;
                state |= k->primary_exited ? REPLICA_FLAG_PRIMARY_EXITED : 0U;
                state |= k->is_new ? REPLICA_FLAG_NEW : 0U;
                state |= k->settled ? REPLICA_FLAG_SETTLED : 0U;
                state |= k->requested ? REPLICA_FLAG_HAS_REQUEST : 0U;
                writer_put_u32(w, k->group);
                writer_put_u8(w, (uint8_t)state);
                writer_put_u64(w, k->position);
                if (k->requested == 0)
                        continue;
                writer_put_u64(w, k->requested);
                writer_put_u32(w, k->serial);
                epoch_put(w, k->epoch);
        }
        writer_end_part(w, content);
}

/* Encodes SECTION_SYNC_CANDIDATES, SECTION_WRITE_TIMES or SECTION_LAST_SYNC_SETS. */
static void encode_replica_details(struct writer *w, const struct message *m, uint8_t tag)
{
        uint8_t *content = nullptr;

        for (size_t i = 0; i < m->replica_count; i++) {
                if ((tag == SECTION_SYNC_CANDIDATES ? m->replica[i].candidates
                     : tag == SECTION_WRITE_TIMES   ? m->replica[i].write_ms
                                                    : m->replica[i].last_known.set) == 0)
                        continue;
                if (content == nullptr)
                        content = writer_begin_field(w, tag);
                writer_put_u32(w, m->replica[i].group);
                if (tag == SECTION_SYNC_CANDIDATES)
                        writer_put_u64(w, m->replica[i].candidates);
                else if (tag == SECTION_WRITE_TIMES)
                        writer_put_u16(w, m->replica[i].write_ms);
                else
                        last_sync_set_put(w, &m->replica[i].last_known);
        }
        if (content != nullptr)
                writer_end_part(w, content);
}

static void encode_penalty(struct writer *w, uint16_t penalty)
{
        if (penalty == 0)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_PENALTY);
        writer_put_u16(w, penalty);
        writer_end_part(w, content);
}

static void encode_history(struct writer *w, const struct history_report *h)
{
        if (!h->present)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_HISTORY);
        writer_put_u8(w, h->reverted);
        history_mark_put(w, h->own);
        history_mark_put(w, h->heard);
        writer_end_part(w, content);
}

static void encode_clamped_u32(struct writer *w, int64_t n)
{
        writer_put_u32(w, n < 0 ? 0 : n > UINT32_MAX ? UINT32_MAX : (uint32_t)n);
}

static void encode_delay_report(struct writer *w, const struct delay_report *report)
{
        if (!report->present)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_DELAY_REPORT);
        writer_put_u8(w, (uint8_t)(report->summary.too_few_rounds | report->retransmits << 1));
        writer_put_u8(w, report->summary.source);
        writer_put_u8(w, report->summary.node);
        encode_clamped_u32(w, report->stall.us);
        encode_clamped_u32(w, report->summary.expected_max.us);
        encode_clamped_u32(w, report->summary.without_worst.us);
        encode_clamped_u32(w, report->summary.worst_delay.us);
        encode_clamped_u32(w, report->worst_age.us / 1000);
        writer_end_part(w, content);
}

static void encode_restart_report(struct writer *w, const struct restart_report *report)
{
        if (!report->present)
                return;
        uint8_t *content = writer_begin_field(w, SECTION_RESTART_REPORT);
        writer_put_u64(w, report->unfreezable);
        writer_put_u32(w, report->group);
        encode_clamped_u32(w, report->cost.us / 1000);
        encode_clamped_u32(w, report->gap.us / 1000);
        writer_end_part(w, content);
}

static void encode_lock_request(struct writer *w, const char *name)
{
        if (name[0] == '\0')
                return;
        uint8_t *content = writer_begin_field(w, SECTION_LOCK);
        writer_put_bytes(w, name, strlen(name));
        writer_end_part(w, content);
}

int packet_encode(const struct message *m, uint8_t *body, size_t size)
{
        struct writer w;

        writer_init(&w, body, size);
        encode_fixed_part(&w, m);
        encode_echo(&w, &m->echo);
        encode_committed_version(&w, m);
        encode_ack(&w, &m->ack);
        encode_lease_grant(&w, &m->grant);
        encode_ballot(&w, &m->ballot);
        encode_command(&w, &m->command);
        encode_command_result(&w, &m->result);
        packet_encode_group_reports(&w, m);
        encode_replicated_state(&w, m);
        encode_watchdog_timeout(&w, m->watchdog);
        encode_node_ids(&w, m);
        encode_readiness(&w, m);
        encode_replica_reports(&w, m);
        encode_penalty(&w, m->penalty);
        encode_delay_report(&w, &m->delays);
        encode_lock_request(&w, m->lock);
        packet_encode_migrations(&w, m);
        packet_encode_frozen_groups(&w, m);
        encode_restart_report(&w, &m->restart);
        encode_replica_details(&w, m, SECTION_SYNC_CANDIDATES);
        packet_encode_partial_groups(&w, m);
        packet_encode_planned(&w, m);
        encode_group_numbers(&w, m, SECTION_KEPT);
        encode_group_numbers(&w, m, SECTION_REPAIRS);
        encode_replica_details(&w, m, SECTION_LAST_SYNC_SETS);
        encode_delayed_stops(&w, m);
        encode_replica_details(&w, m, SECTION_WRITE_TIMES);
        encode_history(&w, &m->history);
        return w.failed ? -EMSGSIZE : (int)(w.at - body);
}

/* --- Decoding. The reader records missing bytes, and `good` records invalid values. Length errors take
 * precedence. --- */

static struct version decode_version(struct reader *r, bool *good)
{
        struct version v = version_get(r);

        *good = *good && (v.author < DOCUMENT_NODES_MAX || v.author == NODE_NONE);
        return v;
}

static span decode_span(struct reader *r, bool *good)
{
        uint64_t us = reader_get_u64(r);

        *good = *good && us <= (uint64_t)SPAN_FOREVER.us;
        return span_us((int64_t)us);
}

static uint8_t decode_node_index(struct reader *r, bool *good)
{
        uint8_t node = reader_get_u8(r);

        *good = *good && node < DOCUMENT_NODES_MAX;
        return node;
}

static uint8_t decode_node_index_or_none(struct reader *r, bool *good)
{
        uint8_t node = reader_get_u8(r);

        *good = *good && (node < DOCUMENT_NODES_MAX || node == NODE_NONE);
        return node;
}

static void decode_fixed_part(struct reader *r, struct message *m, bool *good)
{
        m->from = decode_node_index(r, good);
        m->to = decode_node_index(r, good);
        m->incarnation.boot = reader_get_u64(r);
        m->incarnation.core = reader_get_u32(r);
        m->seq = reader_get_u32(r);
        m->members = reader_get_u32(r);
        m->config = reader_get_u64(r);
        m->feature_level = reader_get_u8(r);
        m->working_links = reader_get_u8(r);
        uint16_t flags = reader_get_u16(r);
        m->wants_ack = (flags & FLAG_WANTS_ACK) != 0;
        m->wants_grant = (flags & FLAG_WANTS_GRANT) != 0;
        m->readmits = (flags & FLAG_READMITS) != 0;
        m->invalid_voter = (flags & FLAG_INVALID_VOTER) != 0;
        m->leaving = (flags & FLAG_LEAVING) != 0;
        m->resigned = (flags & FLAG_RESIGNED) != 0;
        m->is_leader = (flags & FLAG_IS_LEADER) != 0;
        m->left = (flags & FLAG_LEFT) != 0;
        m->detached = (flags & FLAG_DETACHED) != 0;
        m->term = reader_get_u32(r);
        m->leader = decode_node_index_or_none(r, good);
        m->newest = decode_version(r, good);
        m->committed = m->newest;
}

static void decode_echo(struct reader *r, struct message *m)
{
        m->echo.incarnation.boot = reader_get_u64(r);
        m->echo.incarnation.core = reader_get_u32(r);
        m->echo.seq = reader_get_u32(r);
}

static void decode_ack(struct reader *r, struct message *m)
{
        m->ack.present = true;
        m->ack.term = reader_get_u32(r);
        m->ack.seq = reader_get_u32(r);
}

static void decode_lease_grant(struct reader *r, struct message *m, bool *good)
{
        m->grant.present = true;
        m->grant.seq = reader_get_u32(r);
        m->grant.length = decode_span(r, good);
        m->grant.version = decode_version(r, good);
}

static void decode_ballot(struct reader *r, struct message *m, bool *good)
{
        uint8_t kind = reader_get_u8(r);
        uint8_t flags = reader_get_u8(r);

        *good = *good && (kind == BALLOT_PREVOTE || kind == BALLOT_VOTE);
        *good = *good && (flags & ~(unsigned)BALLOT_FLAGS_MASK) == 0;
        m->ballot.type = kind;
        m->ballot.reply = (flags & BALLOT_FLAG_REPLY) != 0;
        m->ballot.granted = (flags & BALLOT_FLAG_GRANTED) != 0;
        m->ballot.term = reader_get_u32(r);
        m->ballot.age = decode_span(r, good);
}

static void decode_command(struct reader *r, struct message *m, bool *good)
{
        uint8_t kind = reader_get_u8(r);

        *good = *good && kind > COMMAND_NONE && kind <= COMMAND_NODE_MAINTENANCE_OFF;
        m->command.type = kind;
        m->command.id = reader_get_u32(r);
        m->command.group = reader_get_u32(r);
        m->command.node = decode_node_index_or_none(r, good);
        m->command.duration = decode_span(r, good);
        m->command.resource = command_is_scoped_maintenance(m->command.type) ? reader_get_u32(r) : 0;
}

static void decode_command_result(struct reader *r, struct message *m, bool *good)
{
        m->result.id = reader_get_u32(r);
        m->result.error = (int8_t)reader_get_u8(r);
        *good = *good && m->result.id != 0;
}

static void decode_replica_reports(struct reader *r, struct message *m, bool *good)
{
        while (*good && !r->failed && reader_remaining(r) > 0) {
                if (m->replica_count == DOCUMENT_GROUPS_MAX) {
                        *good = false;
                        return;
                }
                struct replica_report *k = &m->replica[m->replica_count++];
                *k = (struct replica_report){.group = reader_get_u32(r)};
                uint8_t state = reader_get_u8(r);
                k->state = state & 0x0f;
                k->primary_exited = (state & REPLICA_FLAG_PRIMARY_EXITED) != 0;
                k->is_new = (state & REPLICA_FLAG_NEW) != 0;
                k->settled = (state & REPLICA_FLAG_SETTLED) != 0;
                k->position = reader_get_u64(r);
                *good = k->state < REPLICA_DATA_STATE_COUNT;
                if (!(state & REPLICA_FLAG_HAS_REQUEST))
                        continue;
                k->requested = reader_get_u64(r);
                k->serial = reader_get_u32(r);
                k->epoch = epoch_get(r);
                *good = *good && k->requested != 0;
        }
}

static void decode_replica_details(struct reader *r, struct message *m, uint8_t tag, bool *good)
{
        while (*good && !r->failed && reader_remaining(r) > 0) {
                uint32_t group = reader_get_u32(r);
                size_t i = 0;

                while (i < m->replica_count && m->replica[i].group != group)
                        i++;
                *good = i < m->replica_count;
                if (*good && tag == SECTION_SYNC_CANDIDATES)
                        m->replica[i].candidates = reader_get_u64(r);
                else if (*good && tag == SECTION_WRITE_TIMES)
                        m->replica[i].write_ms = reader_get_u16(r);
                else if (*good)
                        *good = last_sync_set_get(r, &m->replica[i].last_known);
        }
}

static void decode_delay_report(struct reader *r, struct delay_report *report, bool *good)
{
        report->present = true;
        uint8_t flags = reader_get_u8(r);
        report->summary.too_few_rounds = flags & 1;
        report->retransmits = flags & 2;
        report->summary.source = reader_get_u8(r);
        report->summary.node = decode_node_index(r, good);
        report->stall = span_us(reader_get_u32(r));
        report->summary.expected_max = span_us(reader_get_u32(r));
        report->summary.without_worst = span_us(reader_get_u32(r));
        report->summary.worst_delay = span_us(reader_get_u32(r));
        report->worst_age = span_ms(reader_get_u32(r));
        *good = *good && report->summary.source < DELAY_SOURCE_COUNT;
}

static void decode_history(struct reader *r, struct history_report *h)
{
        h->present = true;
        h->reverted = reader_get_u8(r) & 1;
        h->own = history_mark_get(r);
        h->heard = history_mark_get(r);
}

static void decode_restart_report(struct reader *r, struct restart_report *report)
{
        report->present = true;
        report->unfreezable = reader_get_u64(r);
        report->group = reader_get_u32(r);
        report->cost = span_ms(reader_get_u32(r));
        report->gap = span_ms(reader_get_u32(r));
}

static void decode_lock_request(struct reader *r, struct message *m, bool *good)
{
        size_t n = reader_remaining(r);
        const uint8_t *name = reader_get_bytes(r, n);

        *good = n > 1 && n < sizeof(m->lock) && name[0] == LOCK_NAME_PREFIX && !memchr(name, 0, n);
        if (*good)
                memcpy(m->lock, name, n); /* The buffer is already zeroed, which terminates the name. */
}

static enum packet_result decode_section(uint8_t tag, struct reader *r, struct message *m)
{
        bool good = true;

        switch (tag) {
        case SECTION_ECHO: decode_echo(r, m); break;
        case SECTION_COMMITTED: m->committed = decode_version(r, &good); break;
        case SECTION_ACK: decode_ack(r, m); break;
        case SECTION_GRANT: decode_lease_grant(r, m, &good); break;
        case SECTION_BALLOT: decode_ballot(r, m, &good); break;
        case SECTION_COMMAND: decode_command(r, m, &good); break;
        case SECTION_COMMAND_RESULT: decode_command_result(r, m, &good); break;
        case SECTION_GROUP_REPORTS: packet_decode_group_reports(r, m, &good); break;
        case SECTION_WATCHDOG: m->watchdog = decode_span(r, &good); break;
        case SECTION_NODE_IDS:
                m->from_id = reader_get_u32(r);
                m->to_id = reader_get_u32(r);
                good = m->from_id != 0;
                break;
        case SECTION_READINESS:
                m->disk_error = reader_get_u8(r);
                m->not_ready = reader_get_u64(r);
                break;
        case SECTION_REPLICA_REPORTS: decode_replica_reports(r, m, &good); break;
        case SECTION_SYNC_CANDIDATES:
        case SECTION_WRITE_TIMES:
        case SECTION_LAST_SYNC_SETS: decode_replica_details(r, m, tag, &good); break;
        case SECTION_PENALTY: m->penalty = reader_get_u16(r); break;
        case SECTION_DELAY_REPORT: decode_delay_report(r, &m->delays, &good); break;
        case SECTION_RESTART_REPORT: decode_restart_report(r, &m->restart); break;
        case SECTION_LOCK: decode_lock_request(r, m, &good); break;
        case SECTION_MIGRATIONS: packet_decode_migrations(r, m, &good); break;
        case SECTION_FROZEN: packet_decode_frozen_groups(r, m, &good); break;
        case SECTION_KEPT:
        case SECTION_REPAIRS: decode_group_numbers(r, m, tag, &good); break;
        case SECTION_PARTIAL: packet_decode_partial_groups(r, m, &good); break;
        case SECTION_PLANNED: packet_decode_planned(r, m); break;
        case SECTION_DELAYED_STOPS: decode_delayed_stops(r, m); break;
        case SECTION_HISTORY: decode_history(r, &m->history); break;
        case SECTION_PIGGYBACK:
        case SECTION_SIZE_TEST: return PACKET_ACCEPTED;
        case SECTION_DOCUMENT:
                m->has_document = true;
                return document_decode(r->at, reader_remaining(r), &m->document) == 0 ? PACKET_ACCEPTED
                                                                                      : PACKET_BAD_DOCUMENT;
        default: return tag & SECTION_REQUIRED ? PACKET_UNKNOWN_SECTION : PACKET_ACCEPTED;
        }
        if (r->failed)
                return PACKET_BAD_LENGTH;
        if (!good)
                return PACKET_BAD_VALUE;
        return reader_remaining(r) > 0 ? PACKET_BAD_LENGTH : PACKET_ACCEPTED;
}

enum packet_result packet_decode(const uint8_t *body, size_t n, struct message *ret_message)
{
        struct reader r;
        struct reader content;
        unsigned seen = 0;
        bool good = true;

        *ret_message = (struct message){.command.node = NODE_NONE};
        reader_init(&r, body, n);
        decode_fixed_part(&r, ret_message, &good);
        if (r.failed)
                return PACKET_BAD_LENGTH;
        if (!good)
                return PACKET_BAD_VALUE;
        while (reader_remaining(&r) > 0) {
                uint8_t tag = reader_get_u8(&r);
                reader_get_part(&r, &content);
                if (r.failed)
                        return PACKET_BAD_LENGTH;
                if (tag < SECTION_TAG_COUNT && seen & 1U << tag)
                        return PACKET_BAD_VALUE; /* A repeated section would be ambiguous. */
                seen |= tag < SECTION_TAG_COUNT ? 1U << tag : 0U;
                enum packet_result refusal = decode_section(tag, &content, ret_message);
                if (refusal != PACKET_ACCEPTED)
                        return refusal;
        }
        return PACKET_ACCEPTED;
}

/* --- Piggybacked data --- */

#define FIXED_PART_SIZE (2 + 8 + 4 + 4 + 4 + 8 + 1 + 1 + 2 + 4 + 1 + 9)

size_t packet_append_piggyback(uint8_t *body, size_t n, size_t size, const uint8_t *post, size_t post_n)
{
        struct writer w;

        writer_init(&w, body + n, size - n);
        uint8_t *content = writer_begin_field(&w, SECTION_PIGGYBACK);
        writer_put_bytes(&w, post, post_n);
        writer_end_part(&w, content);
        return w.failed ? n : n + (size_t)(w.at - (body + n));
}

bool packet_find_section(const uint8_t *body, size_t n, enum packet_section_tag tag,
                         struct reader *ret_content)
{
        struct reader r;

        reader_init(&r, body, n);
        (void)reader_get_bytes(&r, FIXED_PART_SIZE);
        while (!r.failed && reader_remaining(&r) > 0) {
                uint8_t found = reader_get_u8(&r);
                reader_get_part(&r, ret_content);
                if (!r.failed && found == tag)
                        return true;
        }
        return false;
}

const uint8_t *packet_find_piggyback(const uint8_t *body, size_t n, size_t *ret_n)
{
        struct reader content;

        if (!packet_find_section(body, n, SECTION_PIGGYBACK, &content))
                return nullptr;
        *ret_n = reader_remaining(&content);
        return content.at;
}
