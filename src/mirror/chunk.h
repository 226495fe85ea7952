/* chunk.h - cuts a large content where its bytes say so (FastCDC: Xia and others, USENIX ATC 2016), so that bytes which are
 * put in or taken out move no cut but the next one: most pieces of an older content are in the newer one. */
#pragma once

#include "mirror/hash.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#define CHUNK_MOST (256U << 10) /* bytes; 64 KiB on average */

struct chunk {
        uint8_t hash[MIRROR_HASH];
        uint64_t offset;
        uint32_t size;
        bool zero; /* nothing but zeros, as holes are read */
};

typedef bool chunk_fn(void *user, const struct chunk *c); /* false: enough */
/* All pieces of the first `size` bytes, in their order. False: they are not there, or somebody ended it. `stop` may be
 * NULL. */
bool chunk_file(int fd, uint64_t size, struct hash *hash, const atomic_bool *stop, chunk_fn *on_chunk,
                void *user);
