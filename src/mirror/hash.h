/* hash.h - content by 128 bits: XXH3 with a secret that all copies of a mirror share and nobody else sees,
 * so that no content can be made to look like another. */
#pragma once

#include "mirror/item.h"

#define HASH_SEED 32

struct hash;

/* NULL: no memory. sodium_init() must have been called. */
struct hash *hash_new(const uint8_t seed[static HASH_SEED]);
void hash_free(struct hash *h);
void hash_begin(struct hash *h);
void hash_add(struct hash *h, const void *bytes, size_t n);
void hash_add_zeros(struct hash *h, uint64_t n);
void hash_end(struct hash *h, uint8_t ret_hash[static MIRROR_HASH]);
/* Caches the state of the hash, so that a longer content that begins with this one can be hashed without reading the beginning again.
 * `former`: a content whose state is no longer needed; may be NULL. */
void hash_keep(struct hash *h, const uint8_t *former);
/* Used instead of hash_begin(): continues after that content. False: its state is not cached. */
bool hash_resume(struct hash *h, const uint8_t hash[static MIRROR_HASH]);
/* Of a name in the tree, for the lists of contents (manifest.h). */
void hash_path(struct hash *h, const char *path, uint8_t ret_hash[static MIRROR_HASH]);
