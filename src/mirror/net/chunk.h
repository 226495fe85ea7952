/* Splits a large file into chunks for delta transfers, using content-defined chunking (FastCDC: Xia and
 * others, USENIX ATC 2016). Inserting or removing bytes moves only the next chunk boundary, so most chunks of
 * an old version reappear in the new version. */
#pragma once

#include "mirror/manifest/hash.h"

#include <stdatomic.h>

#define CHUNK_SIZE_MAX (256U << 10) /* maximum chunk size in bytes; the average is 64 KiB */

struct chunk {
        uint8_t hash[MIRROR_HASH_SIZE];
        const uint8_t *bytes; /* valid only during the callback */
        uint64_t offset;
        uint32_t size;
        bool zero; /* contains only zeros, for example in a hole */
};

typedef bool chunk_fn(void *user, const struct chunk *c); /* returns false to stop */
/* Calls `on_chunk` for each chunk of the first `size` bytes, in order. Returns false if those bytes cannot be
 * read, or if the callback or `stop` ended the work. `stop` may be NULL. Unless `block_size` is 0, the chunks
 * are fixed blocks of that size. */
bool chunk_split_file(int fd, uint64_t size, uint32_t block_size, const uint8_t seed[static HASH_SEED_SIZE],
                      const atomic_bool *stop, chunk_fn *on_chunk, void *user);
