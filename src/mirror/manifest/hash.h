/* The 128-bit content hash of a mirror. It is XXH3 with a secret that only the mirror's servers know, so that
 * users cannot construct two contents with the same hash. */
#pragma once

#include "mirror/manifest/item.h"

#define HASH_SEED_SIZE 32

struct hasher;

/* Creates a hash state, or returns NULL if out of memory. sodium_init() must have been called. */
struct hasher *hash_new(const uint8_t seed[static HASH_SEED_SIZE]);
void hash_free(struct hasher *h);
void hash_begin(struct hasher *h);
void hash_add(struct hasher *h, const void *bytes, size_t n);
void hash_add_zeros(struct hasher *h, uint64_t n);
void hash_end(struct hasher *h, uint8_t ret_hash[static MIRROR_HASH_SIZE]);
/* Caches the current hash state, so that the file can be hashed after an append without rereading its old
 * part. `former` is the hash of a content whose cached state is no longer needed, or NULL. */
void hash_save_state(struct hasher *h, const uint8_t *former);
/* Restores the cached state of the content with this hash, as an alternative to hash_begin(). Returns false
 * if that state is not cached. */
bool hash_restore_state(struct hasher *h, const uint8_t hash[static MIRROR_HASH_SIZE]);
/* Hashes a path in the mirrored directory, so that the path can be stored in the manifest's lists that are
 * keyed by hash, such as CONTENT_MISSING. */
void hash_path(struct hasher *h, const char *path, uint8_t ret_hash[static MIRROR_HASH_SIZE]);

/* A summary holds all that a segment of a file contributes to the file's hash. With the summaries of all
 * segments, the hash can be calculated after a change without reading the unchanged segments. */
#define HASH_SEGMENT_SIZE 1024
struct hash_summary {
        uint64_t lane[8];
};
/* Updates the summaries of the `count` segments in `bytes`. Returns true if any has changed. */
bool hash_summarize(const struct hasher *h, const uint8_t *bytes, size_t count, struct hash_summary *summary);
/* `size` must be a positive multiple of HASH_SEGMENT_SIZE, and `last` is the content of the last segment. */
void hash_from_summary(const struct hasher *h, const struct hash_summary *summary, uint64_t size,
                       const uint8_t *last, uint8_t ret_hash[static MIRROR_HASH_SIZE]);
