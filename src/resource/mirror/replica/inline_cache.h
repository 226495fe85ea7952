/* A replica's cache of the small file contents that the primary sends inline with their entries (SAY_ALONG).
 * Inline content saves a network round trip for each file. The cache is keyed by content hash; content that
 * does not fit must be requested separately. */
#pragma once

#include "resource/mirror/manifest/item.h"

struct along;

/* Returns an empty cache, or NULL if out of memory. */
struct along *along_new(void);
void along_free(struct along *a);
/* Stores a copy of the content, unless the cache is full. */
void along_put(struct along *a, const uint8_t hash[static MIRROR_HASH], const void *bytes, size_t n);
/* Returns the content with this hash and size, or NULL. The pointer is valid until along_clear(). */
const void *along_get(const struct along *a, const uint8_t hash[static MIRROR_HASH], uint64_t size);
void along_clear(struct along *a);
