/* Encodes and decodes the body of a heartbeat packet (packet.h). section.h lists its sections. */
#include "net/heartbeat/packet.h"

#include "base/bytes.h"
#include "cluster/version.h"
#include "net/heartbeat/packet_groups.h"
#include "net/heartbeat/section.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

/* Flags in the fixed part of the body. Receivers ignore unknown bits. */
enum {
        FLAG_WANTS_ANSWER = 1U << 0,
        FLAG_WANTS_GRANT = 1U << 1,
        FLAG_READMITS = 1U << 2,
        FLAG_INVALID_VOTER = 1U << 3,
        FLAG_LEAVING = 1U << 4,
        FLAG_RESIGNED = 1U << 5,
        FLAG_LEADS = 1U << 6,
        FLAG_LEFT = 1U << 7,
        FLAG_DETACHED = 1U << 8,
};

enum { BALLOT_FLAG_REPLY = 1U << 0, BALLOT_FLAG_GRANTED = 1U << 1, BALLOT_FLAGS = 3 };

/* Flags in the upper four bits of the state byte in SECTION_COPIES. */
enum {
        COPY_FLAG_ENDED = 1U << 6,
        COPY_FLAG_ASKS = 1U << 7, /* a request follows */
};

static const char *const refusal_name[PACKET_REFUSALS] = {
        [PACKET_ACCEPTED] = "accepted",
        [PACKET_STRANGER] = "stranger",
        [PACKET_NOISE] = "noise on the line",
        [PACKET_TOO_SHORT] = "too short",
        [PACKET_TOO_LONG] = "too long",
        [PACKET_NOT_HAVEN] = "not haven",
        [PACKET_FUTURE_VERSION] = "future version",
        [PACKET_OTHER_CLUSTER] = "other cluster",
        [PACKET_UNKNOWN_KEY] = "unknown key",
        [PACKET_BROKEN_SEAL] = "broken seal",
        [PACKET_BAD_LENGTH] = "bad length",
        [PACKET_BAD_VALUE] = "value out of range",
        [PACKET_BAD_DOCUMENT] = "bad document",
        [PACKET_UNKNOWN_SECTION] = "unknown section required",
        [PACKET_OTHER_MEMBERSHIP] = "other membership",
        [PACKET_FROM_SELF] = "from self",
        [PACKET_UNKNOWN_SENDER] = "unknown sender",
        [PACKET_WRONG_SENDER] = "wrong sender",
        [PACKET_NOT_FOR_US] = "not for us",
        [PACKET_OLD_INCARNATION] = "old incarnation",
        [PACKET_REPLAYED] = "replayed",
};

const char *packet_refusal_name(enum packet_refusal refusal)
{
        assert(refusal < PACKET_REFUSALS);
        return refusal_name[refusal];
}

/* --- Encoding --- */

static void put_span(struct writer *w, span s)
{
        assert(s.us >= 0 && s.us <= SPAN_FOREVER.us);
        put_u64(w, (uint64_t)s.us);
}

static void put_fixed(struct writer *w, const struct message *m)
{
        unsigned flags = 0;

        flags |= m->wants_answer ? FLAG_WANTS_ANSWER : 0U;
        flags |= m->wants_grant ? FLAG_WANTS_GRANT : 0U;
        flags |= m->readmits ? FLAG_READMITS : 0U;
        flags |= m->invalid_voter ? FLAG_INVALID_VOTER : 0U;
        flags |= m->leaving ? FLAG_LEAVING : 0U;
        flags |= m->resigned ? FLAG_RESIGNED : 0U;
        flags |= m->leads ? FLAG_LEADS : 0U;
        flags |= m->left ? FLAG_LEFT : 0U;
        flags |= m->detached ? FLAG_DETACHED : 0U;

        put_u8(w, m->from);
        put_u8(w, m->to);
        put_u64(w, m->incarnation.boot);
        put_u32(w, m->incarnation.core);
        put_u32(w, m->seq);
        put_u32(w, m->members);
        put_u64(w, m->config);
        put_u8(w, m->feature_level);
        put_u8(w, m->hears);
        put_u16(w, (uint16_t)flags);
        put_u32(w, m->term);
        put_u8(w, m->leader);
        version_put(w, m->newest);
}

static void put_names(struct writer *w, const struct message *m)
{
        if (m->from_id == 0)
                return;
        uint8_t *content = field_begin(w, SECTION_NAMES);
        put_u32(w, m->from_id);
        put_u32(w, m->to_id);
        part_end(w, content);
}

static void put_echo(struct writer *w, const struct echo *e)
{
        if (e->of.boot == 0 && e->of.core == 0 && e->seq == 0)
                return;
        uint8_t *content = field_begin(w, SECTION_ECHO);
        put_u64(w, e->of.boot);
        put_u32(w, e->of.core);
        put_u32(w, e->seq);
        part_end(w, content);
}

static void put_committed(struct writer *w, const struct message *m)
{
        if (version_equal(m->committed, m->newest))
                return;
        uint8_t *content = field_begin(w, SECTION_COMMITTED);
        version_put(w, m->committed);
        part_end(w, content);
}

static void put_answer(struct writer *w, const struct answer *a)
{
        if (!a->present)
                return;
        uint8_t *content = field_begin(w, SECTION_ANSWER);
        put_u32(w, a->term);
        put_u32(w, a->seq);
        part_end(w, content);
}

static void put_grant(struct writer *w, const struct grant *g)
{
        if (!g->present)
                return;
        uint8_t *content = field_begin(w, SECTION_GRANT);
        put_u32(w, g->seq);
        put_span(w, g->length);
        version_put(w, g->version);
        part_end(w, content);
}

static void put_ballot(struct writer *w, const struct ballot *b)
{
        if (b->kind == BALLOT_NONE)
                return;
        uint8_t *content = field_begin(w, SECTION_BALLOT);
        put_u8(w, (uint8_t)b->kind);
        put_u8(w, (uint8_t)((b->reply ? BALLOT_FLAG_REPLY : 0) | (b->granted ? BALLOT_FLAG_GRANTED : 0)));
        put_u32(w, b->term);
        put_span(w, b->age);
        part_end(w, content);
}

static void put_order(struct writer *w, const struct order *o)
{
        if (o->kind == ORDER_NONE)
                return;
        uint8_t *content = field_begin(w, SECTION_ORDER);
        put_u8(w, (uint8_t)o->kind);
        put_u32(w, o->id);
        put_u32(w, o->group);
        put_u8(w, o->node);
        put_span(w, o->lasts);
        if (order_is_scoped_maintenance(o->kind))
                put_u32(w, o->resource);
        part_end(w, content);
}

static void put_result(struct writer *w, const struct order_result *result)
{
        if (result->id == 0)
                return;
        uint8_t *content = field_begin(w, SECTION_RESULT);
        put_u32(w, result->id);
        put_u8(w, (uint8_t)result->error);
        part_end(w, content);
}

static void put_document(struct writer *w, const struct message *m)
{
        if (!m->has_document)
                return;
        uint8_t *content = field_begin(w, SECTION_DOCUMENT);
        int n = w->failed ? -EMSGSIZE : document_encode(&m->document, w->at, (size_t)(w->end - w->at));
        if (n < 0) {
                w->failed = true;
                return;
        }
        w->at += n;
        part_end(w, content);
}

static void put_watchdog(struct writer *w, span watchdog)
{
        if (watchdog.us == 0)
                return;
        uint8_t *content = field_begin(w, SECTION_WATCHDOG);
        put_span(w, watchdog);
        part_end(w, content);
}

static void put_wants(struct writer *w, const struct message *m)
{
        if (m->disk_error == 0 && m->unable == 0)
                return;
        uint8_t *content = field_begin(w, SECTION_WANTS);
        put_u8(w, m->disk_error);
        put_u64(w, m->unable);
        part_end(w, content);
}

static void put_copies(struct writer *w, const struct message *m)
{
        assert(m->copy_count <= DOCUMENT_GROUPS_MAX);
        if (m->copy_count == 0)
                return;
        uint8_t *content = field_begin(w, SECTION_COPIES);
        for (size_t i = 0; i < m->copy_count; i++) {
                const struct copy *k = &m->copy[i];
                unsigned state = (unsigned)k->state;
                state |= k->ended ? COPY_FLAG_ENDED : 0U;
                state |= k->asked ? COPY_FLAG_ASKS : 0U;
                put_u32(w, k->group);
                put_u8(w, (uint8_t)state);
                put_u64(w, k->position);
                if (k->asked == 0)
                        continue;
                put_u64(w, k->asked);
                put_u32(w, k->serial);
                put_epoch(w, k->epoch);
        }
        part_end(w, content);
}

static void put_penalty(struct writer *w, uint16_t penalty)
{
        if (penalty == 0)
                return;
        uint8_t *content = field_begin(w, SECTION_PENALTY);
        put_u16(w, penalty);
        part_end(w, content);
}

static void put_short_span(struct writer *w, int64_t n)
{
        put_u32(w, n < 0 ? 0 : n > UINT32_MAX ? UINT32_MAX : (uint32_t)n);
}

static void put_pace(struct writer *w, const struct pace_word *p)
{
        if (!p->present)
                return;
        uint8_t *content = field_begin(w, SECTION_PACE);
        put_u8(w, (uint8_t)(p->view.young | p->repeats << 1));
        put_u8(w, p->view.source);
        put_u8(w, p->view.node);
        put_short_span(w, p->stood.us);
        put_short_span(w, p->view.needs.us);
        put_short_span(w, p->view.without.us);
        put_short_span(w, p->view.late.us);
        put_short_span(w, p->ago.us / 1000);
        part_end(w, content);
}

static void put_restart(struct writer *w, const struct restart_report *report)
{
        if (!report->present)
                return;
        uint8_t *content = field_begin(w, SECTION_RESTART);
        put_u64(w, report->unfreezable);
        put_u32(w, report->group);
        put_short_span(w, report->cost.us / 1000);
        put_short_span(w, report->gap.us / 1000);
        part_end(w, content);
}

static void put_lock(struct writer *w, const char *name)
{
        if (name[0] == '\0')
                return;
        uint8_t *content = field_begin(w, SECTION_LOCK);
        put_bytes(w, name, strlen(name));
        part_end(w, content);
}

int packet_encode(const struct message *m, uint8_t *body, size_t size)
{
        struct writer w;

        writer_init(&w, body, size);
        put_fixed(&w, m);
        put_echo(&w, &m->echo);
        put_committed(&w, m);
        put_answer(&w, &m->answer);
        put_grant(&w, &m->grant);
        put_ballot(&w, &m->ballot);
        put_order(&w, &m->order);
        put_result(&w, &m->result);
        packet_put_holds(&w, m);
        put_document(&w, m);
        put_watchdog(&w, m->watchdog);
        put_names(&w, m);
        put_wants(&w, m);
        put_copies(&w, m);
        put_penalty(&w, m->penalty);
        put_pace(&w, &m->pace);
        put_lock(&w, m->lock);
        packet_put_migrations(&w, m);
        packet_put_frozen(&w, m);
        put_restart(&w, &m->restart);
        return w.failed ? -EMSGSIZE : (int)(w.at - body);
}

/* --- Decoding. The reader records missing bytes, and `good` records invalid values. Length errors take
 * precedence. --- */

static struct version get_version(struct reader *r, bool *good)
{
        struct version v = version_get(r);

        *good = *good && (v.author < DOCUMENT_NODES_MAX || v.author == NODE_NONE);
        return v;
}

static span get_span(struct reader *r, bool *good)
{
        uint64_t us = get_u64(r);

        *good = *good && us <= (uint64_t)SPAN_FOREVER.us;
        return span_us((int64_t)us);
}

static uint8_t get_node(struct reader *r, bool *good)
{
        uint8_t node = get_u8(r);

        *good = *good && node < DOCUMENT_NODES_MAX;
        return node;
}

static uint8_t get_node_or_none(struct reader *r, bool *good)
{
        uint8_t node = get_u8(r);

        *good = *good && (node < DOCUMENT_NODES_MAX || node == NODE_NONE);
        return node;
}

static void get_fixed(struct reader *r, struct message *m, bool *good)
{
        m->from = get_node(r, good);
        m->to = get_node(r, good);
        m->incarnation.boot = get_u64(r);
        m->incarnation.core = get_u32(r);
        m->seq = get_u32(r);
        m->members = get_u32(r);
        m->config = get_u64(r);
        m->feature_level = get_u8(r);
        m->hears = get_u8(r);
        uint16_t flags = get_u16(r);
        m->wants_answer = (flags & FLAG_WANTS_ANSWER) != 0;
        m->wants_grant = (flags & FLAG_WANTS_GRANT) != 0;
        m->readmits = (flags & FLAG_READMITS) != 0;
        m->invalid_voter = (flags & FLAG_INVALID_VOTER) != 0;
        m->leaving = (flags & FLAG_LEAVING) != 0;
        m->resigned = (flags & FLAG_RESIGNED) != 0;
        m->leads = (flags & FLAG_LEADS) != 0;
        m->left = (flags & FLAG_LEFT) != 0;
        m->detached = (flags & FLAG_DETACHED) != 0;
        m->term = get_u32(r);
        m->leader = get_node_or_none(r, good);
        m->newest = get_version(r, good);
        m->committed = m->newest;
}

static void get_echo(struct reader *r, struct message *m)
{
        m->echo.of.boot = get_u64(r);
        m->echo.of.core = get_u32(r);
        m->echo.seq = get_u32(r);
}

static void get_answer(struct reader *r, struct message *m)
{
        m->answer.present = true;
        m->answer.term = get_u32(r);
        m->answer.seq = get_u32(r);
}

static void get_grant(struct reader *r, struct message *m, bool *good)
{
        m->grant.present = true;
        m->grant.seq = get_u32(r);
        m->grant.length = get_span(r, good);
        m->grant.version = get_version(r, good);
}

static void get_ballot(struct reader *r, struct message *m, bool *good)
{
        uint8_t kind = get_u8(r);
        uint8_t flags = get_u8(r);

        *good = *good && (kind == BALLOT_PREVOTE || kind == BALLOT_VOTE);
        *good = *good && (flags & ~(unsigned)BALLOT_FLAGS) == 0;
        m->ballot.kind = kind;
        m->ballot.reply = (flags & BALLOT_FLAG_REPLY) != 0;
        m->ballot.granted = (flags & BALLOT_FLAG_GRANTED) != 0;
        m->ballot.term = get_u32(r);
        m->ballot.age = get_span(r, good);
}

static void get_order(struct reader *r, struct message *m, bool *good)
{
        uint8_t kind = get_u8(r);

        *good = *good && kind > ORDER_NONE && kind <= ORDER_NODE_MAINTENANCE_OFF;
        m->order.kind = kind;
        m->order.id = get_u32(r);
        m->order.group = get_u32(r);
        m->order.node = get_node_or_none(r, good);
        m->order.lasts = get_span(r, good);
        m->order.resource = order_is_scoped_maintenance(m->order.kind) ? get_u32(r) : 0;
}

static void get_result(struct reader *r, struct message *m, bool *good)
{
        m->result.id = get_u32(r);
        m->result.error = (int8_t)get_u8(r);
        *good = *good && m->result.id != 0;
}

static void get_copies(struct reader *r, struct message *m, bool *good)
{
        while (*good && !r->failed && reader_left(r) > 0) {
                if (m->copy_count == DOCUMENT_GROUPS_MAX) {
                        *good = false;
                        return;
                }
                struct copy *k = &m->copy[m->copy_count++];
                *k = (struct copy){.group = get_u32(r)};
                uint8_t state = get_u8(r);
                k->state = state & 0x0f;
                k->ended = (state & COPY_FLAG_ENDED) != 0;
                k->position = get_u64(r);
                *good = k->state < COPY_STATES;
                if (!(state & COPY_FLAG_ASKS))
                        continue;
                k->asked = get_u64(r);
                k->serial = get_u32(r);
                k->epoch = get_epoch(r);
                *good = *good && k->asked != 0;
        }
}

static void get_pace(struct reader *r, struct pace_word *p, bool *good)
{
        p->present = true;
        uint8_t flags = get_u8(r);
        p->view.young = flags & 1;
        p->repeats = flags & 2;
        p->view.source = get_u8(r);
        p->view.node = get_node(r, good);
        p->stood = span_us(get_u32(r));
        p->view.needs = span_us(get_u32(r));
        p->view.without = span_us(get_u32(r));
        p->view.late = span_us(get_u32(r));
        p->ago = span_ms(get_u32(r));
        *good = *good && p->view.source < PACE_SOURCES;
}

static void get_restart(struct reader *r, struct restart_report *report)
{
        report->present = true;
        report->unfreezable = get_u64(r);
        report->group = get_u32(r);
        report->cost = span_ms(get_u32(r));
        report->gap = span_ms(get_u32(r));
}

static void get_lock(struct reader *r, struct message *m, bool *good)
{
        size_t n = reader_left(r);
        const uint8_t *name = get_bytes(r, n);

        *good = n > 1 && n < sizeof(m->lock) && name[0] == LOCK_MARK && !memchr(name, 0, n);
        if (*good)
                memcpy(m->lock, name, n); /* The buffer is already zeroed, which terminates the name. */
}

static enum packet_refusal get_section(uint8_t tag, struct reader *r, struct message *m)
{
        bool good = true;

        switch (tag) {
        case SECTION_ECHO: get_echo(r, m); break;
        case SECTION_COMMITTED: m->committed = get_version(r, &good); break;
        case SECTION_ANSWER: get_answer(r, m); break;
        case SECTION_GRANT: get_grant(r, m, &good); break;
        case SECTION_BALLOT: get_ballot(r, m, &good); break;
        case SECTION_ORDER: get_order(r, m, &good); break;
        case SECTION_RESULT: get_result(r, m, &good); break;
        case SECTION_HOLDS: packet_get_holds(r, m, &good); break;
        case SECTION_WATCHDOG: m->watchdog = get_span(r, &good); break;
        case SECTION_NAMES:
                m->from_id = get_u32(r);
                m->to_id = get_u32(r);
                good = m->from_id != 0;
                break;
        case SECTION_WANTS:
                m->disk_error = get_u8(r);
                m->unable = get_u64(r);
                break;
        case SECTION_COPIES: get_copies(r, m, &good); break;
        case SECTION_PENALTY: m->penalty = get_u16(r); break;
        case SECTION_PACE: get_pace(r, &m->pace, &good); break;
        case SECTION_RESTART: get_restart(r, &m->restart); break;
        case SECTION_LOCK: get_lock(r, m, &good); break;
        case SECTION_MIGRATIONS: packet_get_migrations(r, m, &good); break;
        case SECTION_FROZEN: packet_get_frozen(r, m, &good); break;
        case SECTION_POST:
        case SECTION_SIZE_TEST: return PACKET_ACCEPTED;
        case SECTION_DOCUMENT:
                m->has_document = true;
                return document_decode(r->at, reader_left(r), &m->document) == 0 ? PACKET_ACCEPTED
                                                                                 : PACKET_BAD_DOCUMENT;
        default: return tag & SECTION_REQUIRED ? PACKET_UNKNOWN_SECTION : PACKET_ACCEPTED;
        }
        if (r->failed)
                return PACKET_BAD_LENGTH;
        if (!good)
                return PACKET_BAD_VALUE;
        return reader_left(r) > 0 ? PACKET_BAD_LENGTH : PACKET_ACCEPTED;
}

enum packet_refusal packet_decode(const uint8_t *body, size_t n, struct message *ret_message)
{
        struct reader r;
        struct reader content;
        unsigned seen = 0;
        bool good = true;

        *ret_message = (struct message){.order.node = NODE_NONE};
        reader_init(&r, body, n);
        get_fixed(&r, ret_message, &good);
        if (r.failed)
                return PACKET_BAD_LENGTH;
        if (!good)
                return PACKET_BAD_VALUE;
        while (reader_left(&r) > 0) {
                uint8_t tag = get_u8(&r);
                get_part(&r, &content);
                if (r.failed)
                        return PACKET_BAD_LENGTH;
                if (tag < SECTIONS && seen & 1U << tag)
                        return PACKET_BAD_VALUE; /* A repeated section would be ambiguous. */
                seen |= tag < SECTIONS ? 1U << tag : 0U;
                enum packet_refusal refusal = get_section(tag, &content, ret_message);
                if (refusal != PACKET_ACCEPTED)
                        return refusal;
        }
        return PACKET_ACCEPTED;
}

/* --- Piggybacked data --- */

#define FIXED_SIZE (2 + 8 + 4 + 4 + 4 + 8 + 1 + 1 + 2 + 4 + 1 + 9)

size_t packet_post_add(uint8_t *body, size_t n, size_t size, const uint8_t *post, size_t post_n)
{
        struct writer w;

        writer_init(&w, body + n, size - n);
        uint8_t *content = field_begin(&w, SECTION_POST);
        put_bytes(&w, post, post_n);
        part_end(&w, content);
        return w.failed ? n : n + (size_t)(w.at - (body + n));
}

bool packet_section(const uint8_t *body, size_t n, enum section tag, struct reader *ret_content)
{
        struct reader r;

        reader_init(&r, body, n);
        (void)get_bytes(&r, FIXED_SIZE);
        while (!r.failed && reader_left(&r) > 0) {
                uint8_t found = get_u8(&r);
                get_part(&r, ret_content);
                if (!r.failed && found == tag)
                        return true;
        }
        return false;
}

const uint8_t *packet_post(const uint8_t *body, size_t n, size_t *ret_n)
{
        struct reader content;

        if (!packet_section(body, n, SECTION_POST, &content))
                return NULL;
        *ret_n = reader_left(&content);
        return content.at;
}
