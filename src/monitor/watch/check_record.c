/* Encodes and decodes the records in which nodes share the results of their health checks. Used by
 * haven-core. */
#include "monitor/watch/check_record.h"

#include "base/bytes.h"

#define RECORD_VERSION 1

size_t check_record_encode(const struct check_record *r, uint8_t bytes[static CHECK_RECORD_MAX])
{
        struct writer w;

        writer_init(&w, bytes, CHECK_RECORD_MAX);
        writer_put_u8(&w, RECORD_VERSION);
        writer_put_u64(&w, r->boot);
        writer_put_u32(&w, r->core);
        writer_put_u8(&w, r->up);
        writer_put_u8(&w, r->reason);
        writer_put_u64(&w, (uint64_t)r->since_us);
        writer_put_text(&w, r->text);
        return (size_t)(w.at - bytes);
}

bool check_record_decode(const uint8_t *bytes, size_t n, struct check_record *ret_record)
{
        struct reader r;

        reader_init(&r, bytes, n);
        uint8_t version = reader_get_u8(&r);
        ret_record->boot = reader_get_u64(&r);
        ret_record->core = reader_get_u32(&r);
        ret_record->up = reader_get_u8(&r) != 0;
        ret_record->reason = reader_get_u8(&r);
        ret_record->since_us = (int64_t)reader_get_u64(&r);
        reader_get_text(&r, ret_record->text, sizeof(ret_record->text));
        return !r.failed && version == RECORD_VERSION && ret_record->since_us >= 0;
}
