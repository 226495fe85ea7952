/* A replica's cache of the small file contents that the primary sends inline with their entries
 * (PROTO_INLINE_CONTENT). Inline content saves a network round trip for each file. The cache is keyed by
 * content hash; content that does not fit must be requested separately. */
#pragma once

#include "resource/mirror/manifest/item.h"

struct inline_cache;

/* Returns an empty cache, or NULL if out of memory. */
struct inline_cache *inline_cache_new(void);
void inline_cache_free(struct inline_cache *a);
/* Stores a copy of the content, unless the cache is full. */
void inline_cache_put(struct inline_cache *a, const uint8_t hash[static MIRROR_HASH_SIZE], const void *bytes,
                      size_t n);
/* Returns the content with this hash and size, or NULL. The pointer is valid until inline_cache_clear(). */
const void *inline_cache_get(const struct inline_cache *a, const uint8_t hash[static MIRROR_HASH_SIZE],
                             uint64_t size);
void inline_cache_clear(struct inline_cache *a);
