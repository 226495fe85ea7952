/* Cursors for reading and writing network and disk formats. Numbers are big-endian.
 *
 * After the first failure, a reader or writer ignores all further calls. A decoder can therefore read a whole
 * record and check `failed` once at the end. No function allocates memory. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct writer {
        uint8_t *at;
        uint8_t *end;
        bool failed; /* The buffer was too small for a value. */
};

struct reader {
        const uint8_t *at;
        const uint8_t *end;
        bool failed; /* The input was truncated or invalid. */
};

void writer_init(struct writer *w, void *buffer, size_t size);
void writer_put_u8(struct writer *w, uint8_t v);
void writer_put_u16(struct writer *w, uint16_t v);
void writer_put_u32(struct writer *w, uint32_t v);
void writer_put_u64(struct writer *w, uint64_t v);
void writer_put_bytes(struct writer *w, const void *bytes, size_t n);
/* Writes a length byte followed by the string, which must have at most 255 bytes. */
void writer_put_text(struct writer *w, const char *text);

/* These functions write the two building blocks of haven's binary formats. A "part" is a 16-bit length
 * followed by the content. A "field" is an 8-bit tag followed by a part. The length lets a reader skip data
 * that a later release has added. To write either, call writer_begin_part() or writer_begin_field(), write
 * the content, and pass the returned pointer to writer_end_part(), which fills in the length. */
uint8_t *writer_begin_part(struct writer *w);
void writer_end_part(struct writer *w, uint8_t *content);
uint8_t *writer_begin_field(struct writer *w, uint8_t tag);

void reader_init(struct reader *r, const void *bytes, size_t size);
size_t reader_remaining(const struct reader *r);
uint8_t reader_get_u8(struct reader *r);
uint16_t reader_get_u16(struct reader *r);
uint32_t reader_get_u32(struct reader *r);
uint64_t reader_get_u64(struct reader *r);
/* Consumes `n` bytes and returns a pointer to them in the buffer, or NULL if fewer bytes remain. */
const uint8_t *reader_get_bytes(struct reader *r, size_t n);
/* Reads a string that writer_put_text() wrote. Fails if the string contains a NUL or does not fit into `size`
 * bytes with its terminator. The string is sanitized with text_sanitize(), because it can come from another
 * machine or an older release. */
void reader_get_text(struct reader *r, char *text, size_t size);
/* Consumes the next part, which is a 16-bit length followed by that many bytes. Initializes `ret_content` as
 * a separate reader for those bytes. That reader is empty if the part is truncated. */
void reader_get_part(struct reader *r, struct reader *ret_content);
