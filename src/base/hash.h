/* The 64-bit FNV-1a hash. It is not cryptographic. Its values are stored and sent, so they must not change. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define HASH_INITIAL UINT64_C(0xcbf29ce484222325)

/* Continues `hash`, which is HASH_INITIAL or an earlier result, with `n` more bytes. */
static inline uint64_t hash_bytes(uint64_t hash, const void *bytes, size_t n)
{
        for (size_t i = 0; i < n; i++)
                hash = (hash ^ ((const uint8_t *)bytes)[i]) * UINT64_C(0x100000001b3);
        return hash;
}
