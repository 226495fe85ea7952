/* The format of the lines in the users file, which haven(8) writes and haven-web reads.
 *
 *     NAME:HASH[:read-only]                 a password
 *     NAME:$token$SHA256[:read-only]        an API token */
#pragma once

#include <sodium.h>
#include <string.h>

#define ACCOUNT_READ_ONLY       "read-only"
#define ACCOUNT_TOKEN_PREFIX    "haven_"
#define ACCOUNT_TOKEN_SCHEME    "$token$"
#define ACCOUNT_TOKEN_HASH_SIZE (sizeof(ACCOUNT_TOKEN_SCHEME) + 2 * (size_t)crypto_hash_sha256_BYTES)

/* Computes the hash of an API token for the users file. A token has 256 random bits, so it needs neither a
 * salt nor a slow hash. */
static inline void account_hash_token(const char *token, char hash[static ACCOUNT_TOKEN_HASH_SIZE])
{
        unsigned char digest[crypto_hash_sha256_BYTES];

        crypto_hash_sha256(digest, (const unsigned char *)token, strlen(token));
        sodium_bin2hex(stpcpy(hash, ACCOUNT_TOKEN_SCHEME), 2 * sizeof(digest) + 1, digest, sizeof(digest));
}
