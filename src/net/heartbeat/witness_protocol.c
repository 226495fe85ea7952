/* The wire format of the requests to a witness and of its answers (witness_protocol.h). */
#include "net/heartbeat/witness_protocol.h"

#include "base/bytes.h"
#include "cluster/version.h"

#include <errno.h>
#include <stdio.h>

#define TYPE_REQUEST 1
#define TYPE_REPLY   2

#define REQUEST_MAY_READMIT 1U

#define REPLY_RETRY          1U
#define REPLY_GRANTED        2U
#define REPLY_STATE_LOST     4U
#define REPLY_STATE_OUTDATED 8U

/* The tags of the optional fields (base/bytes.h) that follow the fixed part of a witness packet. An unknown
 * field is skipped, unless its tag has the bit FIELD_REQUIRED. */
#define FIELD_DOCUMENT      1
#define FIELD_WATERMARK     2
#define FIELD_STORAGE_ERROR 3
#define FIELD_MARK          4
#define FIELD_KEYS          5
#define FIELD_REQUIRED      0x80

/* Largest timeout that a request may contain: one year, in microseconds. */
#define TIMEOUT_MAX_US (365LL * 24 * 3600 * 1000000)

const char *witness_key_derivation_name(const char *cluster,
                                        char name[static WITNESS_KEY_DERIVATION_NAME_SIZE])
{
        snprintf(name, WITNESS_KEY_DERIVATION_NAME_SIZE, "%s/witness", cluster);
        return name;
}

static void encode_replicated_state(struct writer *w, const uint8_t *bytes, size_t n,
                                    const struct version *version)
{
        uint8_t *content = writer_begin_field(w, FIELD_DOCUMENT);

        if (version)
                version_put(w, *version);
        writer_put_bytes(w, bytes, n);
        writer_end_part(w, content);
}

static void encode_watermark(struct writer *w, const struct arbiter_watermark *watermark)
{
        uint8_t *content = writer_begin_field(w, FIELD_WATERMARK);

        writer_put_u32(w, watermark->term);
        version_put(w, watermark->version);
        writer_end_part(w, content);
}

static void encode_mark(struct writer *w, struct history_mark mark)
{
        uint8_t *content = writer_begin_field(w, FIELD_MARK);

        history_mark_put(w, mark);
        writer_end_part(w, content);
}

static void encode_keys(struct writer *w, const uint8_t *bytes, size_t n)
{
        uint8_t *content = writer_begin_field(w, FIELD_KEYS);

        writer_put_bytes(w, bytes, n);
        writer_end_part(w, content);
}

static int encoded_length(const struct writer *w, const uint8_t *body)
{
        return w->failed ? -EMSGSIZE : (int)(w->at - body);
}

int witness_request_encode(const struct witness_request *request, uint8_t *body, size_t size)
{
        struct writer w;

        writer_init(&w, body, size);
        writer_put_u8(&w, TYPE_REQUEST);
        writer_put_u32(&w, request->from);
        writer_put_u64(&w, request->incarnation.boot);
        writer_put_u32(&w, request->incarnation.core);
        writer_put_u32(&w, request->seq);
        writer_put_u64(&w, request->run_id);
        writer_put_u8(&w, (uint8_t)request->type);
        writer_put_u32(&w, request->term);
        version_put(&w, request->newest);
        writer_put_u8(&w, request->may_readmit ? REQUEST_MAY_READMIT : 0);
        writer_put_u64(&w, (uint64_t)request->election.us);
        writer_put_u64(&w, (uint64_t)request->dead.us);
        if (request->watermark.term)
                encode_watermark(&w, &request->watermark);
        if (request->version.n)
                encode_replicated_state(&w, request->document, request->document_size, &request->version);
        if (request->has_mark)
                encode_mark(&w, request->mark);
        if (request->key_offer_size)
                encode_keys(&w, request->key_offer, request->key_offer_size);
        return encoded_length(&w, body);
}

int witness_reply_encode(const struct witness_reply *reply, uint8_t *body, size_t size)
{
        struct writer w;

        writer_init(&w, body, size);
        writer_put_u8(&w, TYPE_REPLY);
        writer_put_u32(&w, reply->to);
        writer_put_u64(&w, reply->incarnation.boot);
        writer_put_u32(&w, reply->incarnation.core);
        writer_put_u32(&w, reply->seq);
        writer_put_u64(&w, reply->run_id);
        writer_put_u8(&w, (uint8_t)reply->type);
        writer_put_u32(&w, reply->term);
        writer_put_u8(&w, (uint8_t)((reply->retry ? REPLY_RETRY : 0) | (reply->granted ? REPLY_GRANTED : 0) |
                                    (reply->state_lost ? REPLY_STATE_LOST : 0) |
                                    (reply->state_outdated ? REPLY_STATE_OUTDATED : 0)));
        writer_put_u32(&w, reply->highest_term);
        writer_put_u64(&w, (uint64_t)reply->age.us);
        version_put(&w, reply->stored);
        if (reply->document_size)
                encode_replicated_state(&w, reply->document, reply->document_size, nullptr);
        if (reply->storage_error) {
                uint8_t *content = writer_begin_field(&w, FIELD_STORAGE_ERROR);
                writer_put_u8(&w, reply->storage_error);
                writer_end_part(&w, content);
        }
        if (reply->has_mark)
                encode_mark(&w, reply->mark);
        if (reply->key_report_size)
                encode_keys(&w, reply->key_report, reply->key_report_size);
        return encoded_length(&w, body);
}

/* Reads the optional fields that follow the fixed part of a request or an answer. For an answer,
 * `ret_watermark` and `ret_version` are NULL, because an answer has no FIELD_WATERMARK, and its
 * FIELD_DOCUMENT does not begin with a version. */
static enum packet_result decode_optional_fields(struct reader *r, struct arbiter_watermark *ret_watermark,
                                                 struct version *ret_version, const uint8_t **ret_document,
                                                 size_t *ret_size)
{
        *ret_document = nullptr;
        *ret_size = 0;
        while (!r->failed && reader_remaining(r) > 0) {
                struct reader content;
                uint8_t tag = reader_get_u8(r);

                reader_get_part(r, &content);
                if (r->failed)
                        break;
                if (tag == FIELD_WATERMARK && ret_watermark) {
                        ret_watermark->term = reader_get_u32(&content);
                        ret_watermark->version = version_get(&content);
                        r->failed = content.failed || reader_remaining(&content) > 0;
                        continue;
                }
                if (tag != FIELD_DOCUMENT) {
                        if (tag & FIELD_REQUIRED)
                                return PACKET_UNKNOWN_SECTION;
                        continue;
                }
                if (ret_version)
                        *ret_version = version_get(&content);
                *ret_size = reader_remaining(&content);
                *ret_document = reader_get_bytes(&content, *ret_size);
                if (content.failed || *ret_size == 0 || *ret_size > DOCUMENT_BYTES_MAX ||
                    (ret_version && ret_version->n == 0))
                        return PACKET_BAD_DOCUMENT;
        }
        return r->failed ? PACKET_BAD_LENGTH : PACKET_ACCEPTED;
}

static bool find_field(struct reader fields, uint8_t wanted, struct reader *ret_content)
{
        while (!fields.failed && reader_remaining(&fields) > 0) {
                uint8_t tag = reader_get_u8(&fields);

                reader_get_part(&fields, ret_content);
                if (!fields.failed && tag == wanted)
                        return true;
        }
        return false;
}

static uint8_t decode_storage_error(struct reader fields)
{
        struct reader content;

        return find_field(fields, FIELD_STORAGE_ERROR, &content) ? reader_get_u8(&content) : 0;
}

static bool decode_mark(struct reader fields, struct history_mark *ret_mark)
{
        struct reader content;

        if (!find_field(fields, FIELD_MARK, &content))
                return false;
        *ret_mark = history_mark_get(&content);
        return true;
}

static size_t decode_keys(struct reader fields, const uint8_t **ret_bytes)
{
        struct reader content;

        if (!find_field(fields, FIELD_KEYS, &content))
                return 0;
        size_t n = reader_remaining(&content);
        *ret_bytes = reader_get_bytes(&content, n);
        return n;
}

enum packet_result witness_request_decode(const uint8_t *body, size_t n, struct witness_request *ret_request)
{
        struct witness_request *request = ret_request;
        struct reader r;

        reader_init(&r, body, n);
        *request = (struct witness_request){0};
        uint8_t kind = reader_get_u8(&r);
        request->from = reader_get_u32(&r);
        request->incarnation.boot = reader_get_u64(&r);
        request->incarnation.core = reader_get_u32(&r);
        request->seq = reader_get_u32(&r);
        request->run_id = reader_get_u64(&r);
        uint8_t ask = reader_get_u8(&r);
        request->term = reader_get_u32(&r);
        request->newest = version_get(&r);
        request->may_readmit = reader_get_u8(&r) & REQUEST_MAY_READMIT;
        uint64_t election = reader_get_u64(&r), dead = reader_get_u64(&r);
        if (r.failed)
                return PACKET_BAD_LENGTH;
        if (kind != TYPE_REQUEST || ask == ARBITER_NO_REQUEST || ask > ARBITER_RENEW || request->from == 0 ||
            election > TIMEOUT_MAX_US || dead > TIMEOUT_MAX_US)
                return PACKET_BAD_VALUE;
        request->type = (enum arbiter_request_type)ask;
        request->election = span_us((int64_t)election);
        request->dead = span_us((int64_t)dead);
        request->has_mark = decode_mark(r, &request->mark);
        request->key_offer_size = decode_keys(r, &request->key_offer);
        return decode_optional_fields(&r, &request->watermark, &request->version, &request->document,
                                      &request->document_size);
}

enum packet_result witness_reply_decode(const uint8_t *body, size_t n, struct witness_reply *ret_answer)
{
        struct witness_reply *reply = ret_answer;
        struct reader r;

        reader_init(&r, body, n);
        *reply = (struct witness_reply){0};
        uint8_t kind = reader_get_u8(&r);
        reply->to = reader_get_u32(&r);
        reply->incarnation.boot = reader_get_u64(&r);
        reply->incarnation.core = reader_get_u32(&r);
        reply->seq = reader_get_u32(&r);
        reply->run_id = reader_get_u64(&r);
        uint8_t ask = reader_get_u8(&r);
        reply->term = reader_get_u32(&r);
        uint8_t flags = reader_get_u8(&r);
        reply->highest_term = reader_get_u32(&r);
        uint64_t age = reader_get_u64(&r);
        reply->stored = version_get(&r);
        if (r.failed)
                return PACKET_BAD_LENGTH;
        if (kind != TYPE_REPLY || ask > ARBITER_RENEW || age > INT64_MAX)
                return PACKET_BAD_VALUE;
        reply->type = (enum arbiter_request_type)ask;
        reply->retry = flags & REPLY_RETRY;
        reply->granted = flags & REPLY_GRANTED;
        reply->state_lost = flags & REPLY_STATE_LOST;
        reply->state_outdated = flags & REPLY_STATE_OUTDATED;
        reply->age = span_us((int64_t)age);
        reply->storage_error = decode_storage_error(r);
        reply->has_mark = decode_mark(r, &reply->mark);
        reply->key_report_size = decode_keys(r, &reply->key_report);
        return decode_optional_fields(&r, nullptr, nullptr, &reply->document, &reply->document_size);
}
