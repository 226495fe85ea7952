/* Encodes and decodes big-endian numbers, strings and length-prefixed parts with bounds checks. */
#include "base/bytes.h"

#include "base/text.h"

#include <assert.h>
#include <string.h>

void writer_init(struct writer *w, void *buffer, size_t size)
{
        *w = (struct writer){.at = buffer, .end = (uint8_t *)buffer + size};
}

void writer_put_bytes(struct writer *w, const void *bytes, size_t n)
{
        if (w->failed || (size_t)(w->end - w->at) < n) {
                w->failed = true;
                return;
        }
        if (n > 0)
                memcpy(w->at, bytes, n);
        w->at += n;
}

static void put_big_endian(struct writer *w, uint64_t v, size_t n)
{
        uint8_t bytes[8];

        for (size_t i = 0; i < n; i++)
                bytes[i] = (uint8_t)(v >> (8 * (n - 1 - i)));
        writer_put_bytes(w, bytes, n);
}

void writer_put_u8(struct writer *w, uint8_t v)
{
        put_big_endian(w, v, 1);
}

void writer_put_u16(struct writer *w, uint16_t v)
{
        put_big_endian(w, v, 2);
}

void writer_put_u32(struct writer *w, uint32_t v)
{
        put_big_endian(w, v, 4);
}

void writer_put_u64(struct writer *w, uint64_t v)
{
        put_big_endian(w, v, 8);
}

void writer_put_text(struct writer *w, const char *text)
{
        size_t n = strlen(text);

        assert(n <= UINT8_MAX);
        writer_put_u8(w, (uint8_t)n);
        writer_put_bytes(w, text, n);
}

uint8_t *writer_begin_part(struct writer *w)
{
        writer_put_u16(w, 0); /* A placeholder for the length, which writer_end_part() fills in. */
        return w->at;
}

void writer_end_part(struct writer *w, uint8_t *content)
{
        if (w->failed)
                return;
        ptrdiff_t length = w->at - content;
        assert(length <= UINT16_MAX);
        content[-2] = (uint8_t)(length >> 8);
        content[-1] = (uint8_t)length;
}

uint8_t *writer_begin_field(struct writer *w, uint8_t tag)
{
        writer_put_u8(w, tag);
        return writer_begin_part(w);
}

void reader_init(struct reader *r, const void *bytes, size_t size)
{
        *r = (struct reader){.at = bytes, .end = (const uint8_t *)bytes + size};
}

size_t reader_remaining(const struct reader *r)
{
        return (size_t)(r->end - r->at);
}

const uint8_t *reader_get_bytes(struct reader *r, size_t n)
{
        if (r->failed || reader_remaining(r) < n) {
                r->failed = true;
                return nullptr;
        }
        const uint8_t *bytes = r->at;
        r->at += n;
        return bytes;
}

static uint64_t get_big_endian(struct reader *r, size_t n)
{
        const uint8_t *bytes = reader_get_bytes(r, n);
        uint64_t v = 0;

        for (size_t i = 0; bytes && i < n; i++)
                v = v << 8 | bytes[i];
        return v;
}

uint8_t reader_get_u8(struct reader *r)
{
        return (uint8_t)get_big_endian(r, 1);
}

uint16_t reader_get_u16(struct reader *r)
{
        return (uint16_t)get_big_endian(r, 2);
}

uint32_t reader_get_u32(struct reader *r)
{
        return (uint32_t)get_big_endian(r, 4);
}

uint64_t reader_get_u64(struct reader *r)
{
        return get_big_endian(r, 8);
}

void reader_get_text(struct reader *r, char *text, size_t size)
{
        size_t n = reader_get_u8(r);
        const uint8_t *bytes = reader_get_bytes(r, n);

        text[0] = '\0';
        if (!bytes || n >= size || memchr(bytes, '\0', n)) {
                r->failed = true;
                return;
        }
        memcpy(text, bytes, n);
        text[n] = '\0';
        text_sanitize(text);
}

void reader_get_part(struct reader *r, struct reader *ret_content)
{
        size_t n = reader_get_u16(r);
        const uint8_t *bytes = reader_get_bytes(r, n);

        reader_init(ret_content, bytes ? bytes : r->at, bytes ? n : 0);
}
