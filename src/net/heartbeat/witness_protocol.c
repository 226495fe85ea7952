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

static int encoded_length(const struct writer *w, const uint8_t *body)
{
        return w->failed ? -EMSGSIZE : (int)(w->at - body);
}

int witness_request_encode(const struct witness_request *q, uint8_t *body, size_t size)
{
        struct writer w;

        writer_init(&w, body, size);
        writer_put_u8(&w, TYPE_REQUEST);
        writer_put_u32(&w, q->from);
        writer_put_u64(&w, q->incarnation.boot);
        writer_put_u32(&w, q->incarnation.core);
        writer_put_u32(&w, q->seq);
        writer_put_u64(&w, q->run_id);
        writer_put_u8(&w, (uint8_t)q->type);
        writer_put_u32(&w, q->term);
        version_put(&w, q->newest);
        writer_put_u8(&w, q->may_readmit ? REQUEST_MAY_READMIT : 0);
        writer_put_u64(&w, (uint64_t)q->election.us);
        writer_put_u64(&w, (uint64_t)q->dead.us);
        if (q->watermark.term)
                encode_watermark(&w, &q->watermark);
        if (q->version.n)
                encode_replicated_state(&w, q->document, q->document_size, &q->version);
        return encoded_length(&w, body);
}

int witness_reply_encode(const struct witness_reply *a, uint8_t *body, size_t size)
{
        struct writer w;

        writer_init(&w, body, size);
        writer_put_u8(&w, TYPE_REPLY);
        writer_put_u32(&w, a->to);
        writer_put_u64(&w, a->incarnation.boot);
        writer_put_u32(&w, a->incarnation.core);
        writer_put_u32(&w, a->seq);
        writer_put_u64(&w, a->run_id);
        writer_put_u8(&w, (uint8_t)a->type);
        writer_put_u32(&w, a->term);
        writer_put_u8(&w, (uint8_t)((a->retry ? REPLY_RETRY : 0) | (a->granted ? REPLY_GRANTED : 0) |
                                    (a->state_lost ? REPLY_STATE_LOST : 0) |
                                    (a->state_outdated ? REPLY_STATE_OUTDATED : 0)));
        writer_put_u32(&w, a->highest_term);
        writer_put_u64(&w, (uint64_t)a->age.us);
        version_put(&w, a->stored);
        if (a->document_size)
                encode_replicated_state(&w, a->document, a->document_size, NULL);
        if (a->storage_error) {
                uint8_t *content = writer_begin_field(&w, FIELD_STORAGE_ERROR);
                writer_put_u8(&w, a->storage_error);
                writer_end_part(&w, content);
        }
        return encoded_length(&w, body);
}

/* Reads the optional fields that follow the fixed part of a request or an answer. For an answer,
 * `ret_watermark` and `ret_version` are NULL, because an answer has no FIELD_WATERMARK, and its
 * FIELD_DOCUMENT does not begin with a version. */
static enum packet_result decode_optional_fields(struct reader *r, struct arbiter_watermark *ret_watermark,
                                                 struct version *ret_version, const uint8_t **ret_document,
                                                 size_t *ret_size)
{
        *ret_document = NULL;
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

enum packet_result witness_request_decode(const uint8_t *body, size_t n, struct witness_request *ret_question)
{
        struct witness_request *q = ret_question;
        struct reader r;

        reader_init(&r, body, n);
        *q = (struct witness_request){0};
        uint8_t kind = reader_get_u8(&r);
        q->from = reader_get_u32(&r);
        q->incarnation.boot = reader_get_u64(&r);
        q->incarnation.core = reader_get_u32(&r);
        q->seq = reader_get_u32(&r);
        q->run_id = reader_get_u64(&r);
        uint8_t ask = reader_get_u8(&r);
        q->term = reader_get_u32(&r);
        q->newest = version_get(&r);
        q->may_readmit = reader_get_u8(&r) & REQUEST_MAY_READMIT;
        uint64_t election = reader_get_u64(&r), dead = reader_get_u64(&r);
        if (r.failed)
                return PACKET_BAD_LENGTH;
        if (kind != TYPE_REQUEST || ask == ARBITER_NO_REQUEST || ask > ARBITER_RENEW || q->from == 0 ||
            election > TIMEOUT_MAX_US || dead > TIMEOUT_MAX_US)
                return PACKET_BAD_VALUE;
        q->type = (enum arbiter_request_type)ask;
        q->election = span_us((int64_t)election);
        q->dead = span_us((int64_t)dead);
        return decode_optional_fields(&r, &q->watermark, &q->version, &q->document, &q->document_size);
}

static uint8_t decode_storage_error(struct reader fields)
{
        while (!fields.failed && reader_remaining(&fields) > 0) {
                struct reader content;
                uint8_t tag = reader_get_u8(&fields);

                reader_get_part(&fields, &content);
                if (!fields.failed && tag == FIELD_STORAGE_ERROR)
                        return reader_get_u8(&content);
        }
        return 0;
}

enum packet_result witness_reply_decode(const uint8_t *body, size_t n, struct witness_reply *ret_answer)
{
        struct witness_reply *a = ret_answer;
        struct reader r;

        reader_init(&r, body, n);
        *a = (struct witness_reply){0};
        uint8_t kind = reader_get_u8(&r);
        a->to = reader_get_u32(&r);
        a->incarnation.boot = reader_get_u64(&r);
        a->incarnation.core = reader_get_u32(&r);
        a->seq = reader_get_u32(&r);
        a->run_id = reader_get_u64(&r);
        uint8_t ask = reader_get_u8(&r);
        a->term = reader_get_u32(&r);
        uint8_t flags = reader_get_u8(&r);
        a->highest_term = reader_get_u32(&r);
        uint64_t age = reader_get_u64(&r);
        a->stored = version_get(&r);
        if (r.failed)
                return PACKET_BAD_LENGTH;
        if (kind != TYPE_REPLY || ask > ARBITER_RENEW || age > INT64_MAX)
                return PACKET_BAD_VALUE;
        a->type = (enum arbiter_request_type)ask;
        a->retry = flags & REPLY_RETRY;
        a->granted = flags & REPLY_GRANTED;
        a->state_lost = flags & REPLY_STATE_LOST;
        a->state_outdated = flags & REPLY_STATE_OUTDATED;
        a->age = span_us((int64_t)age);
        a->storage_error = decode_storage_error(r);
        return decode_optional_fields(&r, NULL, NULL, &a->document, &a->document_size);
}
