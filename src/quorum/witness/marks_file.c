/* Saves the nodes' marks (rule 55) of each cluster in the file NAME.history. No answer waits for this file: an old or
 * missing one only keeps the witness from recognizing a reverted node. The format is big-endian:
 *
 *     magic u32 "HVWH", version u8
 *     for each node: hash of its name u32, lineage u64, count u64
 *     BLAKE2b of all preceding bytes, 16 bytes */
#include "quorum/witness/witness_internal.h"

#include "base/file.h"
#include "base/path.h"

#include <sodium.h>
#include <string.h>

#define MARKS_MAGIC   0x48565748u
#define MARKS_VERSION 1

static void compute_checksum(const uint8_t *bytes, size_t n, uint8_t out[static WITNESS_FILE_HASH_SIZE])
{
        crypto_generichash(out, WITNESS_FILE_HASH_SIZE, bytes, n, nullptr, 0);
}

static size_t encode_marks(const struct witness *witness, uint8_t bytes[static WITNESS_MARKS_SIZE_MAX])
{
        struct writer w;

        writer_init(&w, bytes, WITNESS_MARKS_SIZE_MAX - WITNESS_FILE_HASH_SIZE);
        writer_put_u32(&w, MARKS_MAGIC);
        writer_put_u8(&w, MARKS_VERSION);
        for (size_t i = 0; i < WITNESS_REQUESTERS_MAX; i++) {
                if (history_mark_is_none(witness->requester[i].mark))
                        continue;
                writer_put_u32(&w, witness->requester[i].node);
                history_mark_put(&w, witness->requester[i].mark);
        }
        compute_checksum(bytes, (size_t)(w.at - bytes), w.at);
        return (size_t)(w.at - bytes) + WITNESS_FILE_HASH_SIZE;
}

static void decode_marks(struct witness *witness, const uint8_t *bytes, size_t n)
{
        uint8_t digest[WITNESS_FILE_HASH_SIZE];
        struct reader r;

        n -= WITNESS_FILE_HASH_SIZE;
        compute_checksum(bytes, n, digest);
        reader_init(&r, bytes, n);
        if (memcmp(digest, bytes + n, sizeof(digest)) != 0 || reader_get_u32(&r) != MARKS_MAGIC ||
            reader_get_u8(&r) != MARKS_VERSION)
                return;
        while (!r.failed && reader_remaining(&r) > 0) {
                uint32_t node = reader_get_u32(&r);
                witness_restore_mark(witness, node, history_mark_get(&r));
        }
}

void witness_marks_load(struct served_cluster *s)
{
        struct witness_marks_file *f = &s->marks;
        ssize_t n = file_read(PATH_FORMAT("%s.history", s->name), f->bytes, sizeof(f->bytes));

        if (n >= WITNESS_FILE_HASH_SIZE)
                decode_marks(&s->witness, f->bytes, (size_t)n);
        f->n = encode_marks(&s->witness, f->bytes);
}

void witness_marks_prepare(struct served_cluster *s)
{
        struct witness_marks_file *f = &s->marks;
        uint8_t bytes[WITNESS_MARKS_SIZE_MAX];
        size_t n = encode_marks(&s->witness, bytes);

        f->is_unsaved |= n != f->n || memcmp(bytes, f->bytes, n) != 0;
        memcpy(f->bytes, bytes, n);
        f->n = n;
}

void witness_marks_write(struct served_cluster *s)
{
        struct witness_marks_file *f = &s->marks;

        if (f->is_unsaved)
                f->is_unsaved = file_replace(PATH_FORMAT("%s.history", s->name), f->bytes, f->n, 0600) != 0;
}
