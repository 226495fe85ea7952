/* Implements FastCDC chunking. The primary and the replica must find the same boundaries in the same data. */
#include "mirror/net/chunk.h"

#include "base/io.h"
#include "mirror/fs/sparse.h"

#include <stdlib.h>
#include <string.h>

#define CHUNK_SIZE_MIN     (16U << 10)
#define CHUNK_SIZE_AVERAGE (64U << 10)
#define BUFFER_SIZE        (4 * CHUNK_SIZE_MAX)
/* A chunk ends where the masked bits of the rolling hash are all zero. BOUNDARY_MASK_STRICT applies while the
 * chunk is shorter than CHUNK_SIZE_AVERAGE, and BOUNDARY_MASK_LOOSE after that. The masks use the upper bits,
 * because those depend on the most input bytes. */
#define BOUNDARY_MASK_STRICT (((1ULL << 18) - 1) << 46)
#define BOUNDARY_MASK_LOOSE  (((1ULL << 14) - 1) << 50)

struct chunker {
        uint32_t block_size;
        uint64_t gear[256];
        uint8_t bytes[BUFFER_SIZE];
};

/* Fills the lookup table of FastCDC's rolling ("gear") hash with pseudorandom numbers that are identical on
 * every machine (splitmix64). */
static void init_gear_table(uint64_t gear[static 256])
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
static size_t find_chunk_boundary(const uint64_t gear[static 256], const uint8_t *bytes, size_t n)
{
        size_t maximum = n < CHUNK_SIZE_MAX ? n : CHUNK_SIZE_MAX,
               normal = maximum < CHUNK_SIZE_AVERAGE ? maximum : CHUNK_SIZE_AVERAGE, i = CHUNK_SIZE_MIN;
        uint64_t print = 0;

        if (n <= CHUNK_SIZE_MIN)
                return n;
        for (; i < normal; i++) {
                print = (print << 1) + gear[bytes[i]];
                if (!(print & BOUNDARY_MASK_STRICT))
                        return i + 1;
        }
        for (; i < maximum; i++) {
                print = (print << 1) + gear[bytes[i]];
                if (!(print & BOUNDARY_MASK_LOOSE))
                        return i + 1;
        }
        return maximum;
}

static bool split_into_chunks(struct chunker *k, int fd, uint64_t size, struct hasher *hash,
                              const atomic_bool *stop, chunk_fn *on_chunk, void *user)
{
        size_t size_max = k->block_size ? k->block_size : CHUNK_SIZE_MAX;
        size_t have = 0, at = 0; /* fill level and read position of `k->bytes` */

        for (uint64_t offset = 0; offset < size;) {
                if (have - at < size_max && offset + (have - at) < size) {
                        memmove(k->bytes, k->bytes + at, have - at);
                        have -= at;
                        at = 0;
                        uint64_t left = size - offset - have;
                        size_t more = left < 4 * size_max - have ? (size_t)left : 4 * size_max - have;
                        if (io_pread_all(fd, k->bytes + have, more, offset + have) < 0)
                                return false;
                        have += more;
                }
                struct chunk c = {.bytes = k->bytes + at,
                                  .offset = offset,
                                  .size = (uint32_t)(have - at < size_max ? have - at : size_max)};
                if (!k->block_size)
                        c.size = (uint32_t)find_chunk_boundary(k->gear, c.bytes, c.size);
                c.zero = sparse_is_all_zero(k->bytes + at, c.size);
                hash_begin(hash);
                hash_add(hash, k->bytes + at, c.size);
                hash_end(hash, c.hash);
                at += c.size;
                offset += c.size;
                if (!on_chunk(user, &c) || (stop && atomic_load(stop)))
                        return false;
                /* A run of zeros contains no chunk boundary, so the rest of a file hole consists of chunks
                 * identical to this one. Report them without reading the hole. */
                uint64_t before = offset,
                         hole = c.zero && c.size == size_max ? sparse_hole_end(fd, offset, size) : offset;
                for (; hole - offset >= size_max; offset += c.size) {
                        c.offset = offset;
                        if (!on_chunk(user, &c) || (stop && atomic_load(stop)))
                                return false;
                }
                at = offset - before < have - at ? at + (size_t)(offset - before) : have;
        }
        return true;
}

bool chunk_split_file(int fd, uint64_t size, uint32_t block_size, const uint8_t seed[static HASH_SEED_SIZE],
                      const atomic_bool *stop, chunk_fn *on_chunk, void *user)
{
        struct chunker *k = malloc(sizeof(*k));

        if (!k)
                return false;
        k->block_size = block_size;
        init_gear_table(k->gear);
        struct hasher *hash = hash_new(seed);
        bool whole = hash && split_into_chunks(k, fd, size, hash, stop, on_chunk, user);
        hash_free(hash);
        free(k);
        return whole;
}
