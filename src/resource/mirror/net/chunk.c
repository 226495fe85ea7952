/* Implements FastCDC chunking. The primary and the replica must find the same boundaries in the same data. */
#include "resource/mirror/net/chunk.h"

#include "base/io.h"
#include "resource/mirror/fs/sparse.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LEAST  (16U << 10)
#define NORMAL (64U << 10)
#define BUFFER (4 * CHUNK_MOST)
/* A boundary is where these bits of the fingerprint are zero. The stricter mask applies before the NORMAL
 * size, and the looser mask after it. The masks use the upper bits, because those depend on the most input
 * bytes. */
#define HARD (((1ULL << 18) - 1) << 46)
#define EASY (((1ULL << 14) - 1) << 50)

struct cutter {
        uint64_t gear[256];
        uint8_t bytes[BUFFER];
};

/* Fills the gear table with pseudorandom numbers that are identical on every machine (splitmix64). */
static void fill(uint64_t gear[static 256])
{
        uint64_t state = 0x68617665;

        for (int i = 0; i < 256; i++) {
                uint64_t z = state += 0x9E3779B97F4A7C15;
                z = (z ^ z >> 30) * 0xBF58476D1CE4E5B9;
                z = (z ^ z >> 27) * 0x94D049BB133111EB;
                gear[i] = z ^ z >> 31;
        }
}

/* Returns the size of the chunk that begins at `bytes`. */
static size_t cut(const uint64_t gear[static 256], const uint8_t *bytes, size_t n)
{
        size_t most = n < CHUNK_MOST ? n : CHUNK_MOST, normal = most < NORMAL ? most : NORMAL, i = LEAST;
        uint64_t print = 0;

        if (n <= LEAST)
                return n;
        for (; i < normal; i++) {
                print = (print << 1) + gear[bytes[i]];
                if (!(print & HARD))
                        return i + 1;
        }
        for (; i < most; i++) {
                print = (print << 1) + gear[bytes[i]];
                if (!(print & EASY))
                        return i + 1;
        }
        return most;
}

static bool cut_all(struct cutter *k, int fd, uint64_t size, struct hash *hash, const atomic_bool *stop,
                    chunk_fn *on_chunk, void *user)
{
        size_t have = 0, at = 0; /* fill level and read position of `k->bytes` */

        for (uint64_t offset = 0; offset < size;) {
                if (have - at < CHUNK_MOST && offset + (have - at) < size) {
                        memmove(k->bytes, k->bytes + at, have - at);
                        have -= at;
                        at = 0;
                        uint64_t left = size - offset - have;
                        size_t more = left < BUFFER - have ? (size_t)left : BUFFER - have;
                        if (io_pread_all(fd, k->bytes + have, more, offset + have) < 0)
                                return false;
                        have += more;
                }
                struct chunk c = {.offset = offset, .size = (uint32_t)cut(k->gear, k->bytes + at, have - at)};
                c.zero = is_zero(k->bytes + at, c.size);
                hash_begin(hash);
                hash_add(hash, k->bytes + at, c.size);
                hash_end(hash, c.hash);
                at += c.size;
                offset += c.size;
                if (!on_chunk(user, &c) || (stop && atomic_load(stop)))
                        return false;
                /* A run of zeros contains no boundary, so the rest of a hole yields chunks identical to this
                 * one and need not be read. */
                uint64_t before = offset,
                         hole = c.zero && c.size == CHUNK_MOST ? hole_end(fd, offset, size) : offset;
                for (; hole - offset >= CHUNK_MOST; offset += c.size) {
                        c.offset = offset;
                        if (!on_chunk(user, &c) || (stop && atomic_load(stop)))
                                return false;
                }
                at = offset - before < have - at ? at + (size_t)(offset - before) : have;
        }
        return true;
}

bool chunk_file(int fd, uint64_t size, struct hash *hash, const atomic_bool *stop, chunk_fn *on_chunk,
                void *user)
{
        struct cutter *k = malloc(sizeof(*k));

        if (!k)
                return false;
        fill(k->gear);
        bool whole = cut_all(k, fd, size, hash, stop, on_chunk, user);
        free(k);
        return whole;
}
