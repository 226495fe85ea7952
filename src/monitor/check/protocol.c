/* Encodes and decodes the packets that haven-core and haven-checker exchange. */
#include "monitor/check/protocol.h"

#include "base/bytes.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

bool checker_needs_user_switch(const struct config_check *check)
{
        return check->type == CHECK_COMMAND && check->command.user != nullptr;
}

void check_health_encode(struct writer *w, const struct check_health *health)
{
        writer_put_u8(w, (uint8_t)health->state);
        writer_put_u64(w, (uint64_t)health->since.us);
        writer_put_u64(w, health->history);
        writer_put_u8(w, health->history_length);
        writer_put_u8(w, health->inconclusive_count);
}

void check_health_decode(struct reader *r, struct check_health *health)
{
        uint8_t state = reader_get_u8(r);

        health->state = (enum check_state)state;
        health->since.us = (int64_t)reader_get_u64(r);
        health->history = reader_get_u64(r);
        health->history_length = reader_get_u8(r);
        health->inconclusive_count = reader_get_u8(r);
        if (state >= CHECK_STATE_COUNT || health->since.us < 0 ||
            health->history_length > CHECK_HISTORY_MAX || health->inconclusive_count > CHECK_HISTORY_MAX)
                r->failed = true;
}

/* The condition shares a byte with the reason, so that the packets keep the layout of earlier releases. After a
 * package upgrade, the old haven-core can start the new haven-checker. */
#define CONDITION_SHIFT 5
static_assert(PROBE_REASON_COUNT <= 1 << CONDITION_SHIFT, "the reason overlaps the condition");

static void encode_outcome(struct writer *w, const struct probe_outcome *o, const char *message)
{
        writer_put_u8(w, (uint8_t)(o->reason | o->condition << CONDITION_SHIFT));
        writer_put_u32(w, (uint32_t)o->detail);
        writer_put_u64(w, (uint64_t)o->duration.us);
        writer_put_u64(w, (uint64_t)o->trap_at.us);
        writer_put_u32(w, (uint32_t)o->failures);
        writer_put_text(w, message);
}

static void decode_outcome(struct reader *r, struct probe_outcome *o, char message[static PROBE_MESSAGE_SIZE])
{
        unsigned byte = reader_get_u8(r), reason = byte % (1U << CONDITION_SHIFT);

        o->condition = (enum check_condition)(byte >> CONDITION_SHIFT);
        o->reason = (enum probe_reason)reason;
        o->detail = (int)reader_get_u32(r);
        o->duration.us = (int64_t)reader_get_u64(r);
        o->trap_at.us = (int64_t)reader_get_u64(r);
        o->failures = (int)reader_get_u32(r);
        reader_get_text(r, message, PROBE_MESSAGE_SIZE);
        if (r->failed || !probe_message_is_valid(message, strlen(message)) || reason >= PROBE_REASON_COUNT ||
            o->condition > CONDITION_MAINTENANCE || o->detail < 0 || o->duration.us < 0 ||
            o->trap_at.us < 0 || o->failures < 0 || o->failures > CONSECUTIVE_FAILURES_MAX)
                r->failed = true;
}

static void encode_unchanged_reports(struct writer *w, const struct checker_packet *p)
{
        for (size_t i = 0; i < p->unchanged_count; i++) {
                writer_put_u32(w, p->unchanged[i].id);
                writer_put_u32(w, p->unchanged[i].generation);
                writer_put_u64(w, (uint64_t)p->unchanged[i].duration.us);
                writer_put_u64(w, (uint64_t)p->unchanged[i].probed_at.us);
        }
}

/* Reads entries until the end of the packet. */
static void decode_unchanged_reports(struct reader *r, struct checker_packet *p)
{
        while (!r->failed && reader_remaining(r) > 0 && p->unchanged_count < UNCHANGED_REPORTS_MAX) {
                struct unchanged_report *report = &p->unchanged[p->unchanged_count++];

                report->id = reader_get_u32(r);
                report->generation = reader_get_u32(r);
                report->duration.us = (int64_t)reader_get_u64(r);
                report->probed_at.us = (int64_t)reader_get_u64(r);
                if (report->duration.us < 0 || report->probed_at.us < 0)
                        r->failed = true;
        }
}

size_t checker_packet_encode(const struct checker_packet *p, uint8_t bytes[static CHECKER_PACKET_MAX])
{
        struct writer w;

        writer_init(&w, bytes, CHECKER_PACKET_MAX);
        writer_put_u8(&w, (uint8_t)p->type);
        switch (p->type) {
        case PACKET_START:
                writer_put_u32(&w, p->id);
                writer_put_u32(&w, p->generation);
                check_health_encode(&w, &p->health);
                encode_outcome(&w, &p->outcome, p->message);
                writer_put_u16(&w, (uint16_t)p->failures_to_report);
                writer_put_bytes(&w, p->check, p->check_size);
                break;
        case PACKET_STOP: writer_put_u32(&w, p->id); break;
        case PACKET_REPORT:
                writer_put_u32(&w, p->id);
                writer_put_u32(&w, p->generation);
                check_health_encode(&w, &p->health);
                encode_outcome(&w, &p->outcome, p->message);
                writer_put_u64(&w, (uint64_t)p->probed_at.us);
                break;
        case PACKET_KEEPALIVE: break;
        case PACKET_UNCHANGED: encode_unchanged_reports(&w, p); break;
        }
        assert(!w.failed);
        return (size_t)(w.at - bytes);
}

int checker_packet_decode(const uint8_t *bytes, size_t size, struct checker_packet *ret_packet)
{
        struct reader r;
        struct checker_packet p = {0};

        reader_init(&r, bytes, size);
        p.type = (enum checker_packet_type)reader_get_u8(&r);
        switch (p.type) {
        case PACKET_START:
                p.id = reader_get_u32(&r);
                p.generation = reader_get_u32(&r);
                check_health_decode(&r, &p.health);
                decode_outcome(&r, &p.outcome, p.message);
                p.failures_to_report = reader_get_u16(&r);
                p.check_size = reader_remaining(&r);
                p.check = reader_get_bytes(&r, p.check_size);
                if (p.check_size == 0 || p.check_size > CHECK_ENCODED_MAX)
                        r.failed = true;
                break;
        case PACKET_STOP: p.id = reader_get_u32(&r); break;
        case PACKET_REPORT:
                p.id = reader_get_u32(&r);
                p.generation = reader_get_u32(&r);
                check_health_decode(&r, &p.health);
                decode_outcome(&r, &p.outcome, p.message);
                p.probed_at.us = (int64_t)reader_get_u64(&r);
                if (p.probed_at.us < 0)
                        r.failed = true;
                break;
        case PACKET_KEEPALIVE: break;
        case PACKET_UNCHANGED: decode_unchanged_reports(&r, &p); break;
        default: r.failed = true; break;
        }
        if (r.failed || reader_remaining(&r) != 0)
                return -EBADMSG;
        *ret_packet = p;
        return 0;
}
