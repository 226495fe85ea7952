/* The handshake and message encryption of haven-join, built on libsodium's X25519, BLAKE2b and
 * XChaCha20-Poly1305. */
#include "tools/cli/join/crypto.h"

#include <assert.h>
#include <sodium.h>
#include <string.h>

#define KEY_LEN   32
#define HASH_LEN  32
#define MAGIC_LEN 16

static const uint8_t magic[MAGIC_LEN] = "haven join 1\r\n";

static_assert(KEY_LEN == crypto_scalarmult_BYTES, "X25519's keys");
static_assert(KEY_LEN == crypto_aead_xchacha20poly1305_ietf_KEYBYTES, "the key is libsodium's");
static_assert(JOIN_AUTH_TAG_SIZE == crypto_aead_xchacha20poly1305_ietf_ABYTES, "the tag is libsodium's");
static_assert(JOIN_HELLO_SIZE == MAGIC_LEN + KEY_LEN + HASH_LEN && JOIN_ANSWER_SIZE == KEY_LEN + HASH_LEN,
              "what they are made of");

static void derive_token_key(const char *word, uint8_t key[static KEY_LEN])
{
        crypto_generichash(key, KEY_LEN, (const uint8_t *)word, strlen(word), magic, MAGIC_LEN);
}

/* Computes a keyed BLAKE2b hash of the handshake so far. The letter `use` separates the purposes: 'H' for the
 * hello, 'A' for the answer, and 'K' for the session keys. */
static void hash_handshake(const uint8_t key[static KEY_LEN], char use, const uint8_t *hello,
                           const uint8_t *answer, const uint8_t *shared, uint8_t *to, size_t n)
{
        crypto_generichash_state state;

        crypto_generichash_init(&state, key, KEY_LEN, n);
        crypto_generichash_update(&state, (const uint8_t *)&use, 1);
        crypto_generichash_update(&state, hello, MAGIC_LEN + KEY_LEN);
        if (answer)
                crypto_generichash_update(&state, answer, KEY_LEN);
        if (shared)
                crypto_generichash_update(&state, shared, KEY_LEN);
        crypto_generichash_final(&state, to, n);
        sodium_memzero(&state, sizeof(state));
}

static bool verify_handshake_hash(const uint8_t key[static KEY_LEN], char use, const uint8_t *hello,
                                  const uint8_t *answer, const uint8_t *given)
{
        uint8_t wanted[HASH_LEN];

        hash_handshake(key, use, hello, answer, nullptr, wanted, HASH_LEN);
        return sodium_memcmp(wanted, given, HASH_LEN) == 0;
}

/* Derives the session keys. `joins` is true on the joining machine. Returns false if the peer's public key is
 * invalid. */
static bool derive_session_keys(const uint8_t word[static KEY_LEN], const uint8_t secret[static KEY_LEN],
                                bool joins, const uint8_t *hello, const uint8_t *answer,
                                struct join_keys *ret_keys)
{
        uint8_t shared[KEY_LEN], both[2 * KEY_LEN];

        if (crypto_scalarmult(shared, secret, joins ? answer : hello + MAGIC_LEN) != 0)
                return false;
        hash_handshake(word, 'K', hello, answer, shared, both, sizeof(both));
        *ret_keys = (struct join_keys){0};
        memcpy(joins ? ret_keys->send : ret_keys->receive, both, KEY_LEN);
        memcpy(joins ? ret_keys->receive : ret_keys->send, both + KEY_LEN, KEY_LEN);
        sodium_memzero(shared, sizeof(shared));
        sodium_memzero(both, sizeof(both));
        return true;
}

void join_handshake_start(const char *word, struct join_handshake *ret_handshake)
{
        derive_token_key(word, ret_handshake->token_key);
        randombytes_buf(ret_handshake->secret, KEY_LEN);
        memcpy(ret_handshake->hello, magic, MAGIC_LEN);
        crypto_scalarmult_base(ret_handshake->hello + MAGIC_LEN, ret_handshake->secret);
        hash_handshake(ret_handshake->token_key, 'H', ret_handshake->hello, nullptr, nullptr,
                       ret_handshake->hello + MAGIC_LEN + KEY_LEN, HASH_LEN);
}

bool join_handshake_respond(const char *word, const uint8_t hello[static JOIN_HELLO_SIZE],
                            uint8_t answer[static JOIN_ANSWER_SIZE], struct join_keys *ret_keys)
{
        uint8_t key[KEY_LEN], secret[KEY_LEN];

        derive_token_key(word, key);
        bool good = memcmp(hello, magic, MAGIC_LEN) == 0 &&
                    verify_handshake_hash(key, 'H', hello, nullptr, hello + MAGIC_LEN + KEY_LEN);
        if (good) {
                randombytes_buf(secret, KEY_LEN);
                crypto_scalarmult_base(answer, secret);
                hash_handshake(key, 'A', hello, answer, nullptr, answer + KEY_LEN, HASH_LEN);
                good = derive_session_keys(key, secret, false, hello, answer, ret_keys);
        }
        sodium_memzero(key, sizeof(key));
        sodium_memzero(secret, sizeof(secret));
        return good;
}

bool join_handshake_finish(struct join_handshake *handshake, const uint8_t answer[static JOIN_ANSWER_SIZE],
                           struct join_keys *ret_keys)
{
        bool good = verify_handshake_hash(handshake->token_key, 'A', handshake->hello, answer,
                                          answer + KEY_LEN) &&
                    derive_session_keys(handshake->token_key, handshake->secret, true, handshake->hello,
                                        answer, ret_keys);

        sodium_memzero(handshake, sizeof(*handshake));
        return good;
}

/* Builds the next nonce from the message counter `n`, and increments the counter. Each direction has its own
 * key and counter, so a nonce is never reused with the same key. */
static void next_nonce(uint64_t *n, uint8_t nonce[static crypto_aead_xchacha20poly1305_ietf_NPUBBYTES])
{
        memset(nonce, 0, crypto_aead_xchacha20poly1305_ietf_NPUBBYTES);
        for (int i = 0; i < 8; i++)
                nonce[i] = (uint8_t)(*n >> 8 * i);
        ++*n;
}

void join_encrypt(struct join_keys *k, const uint8_t *bytes, size_t n, uint8_t *to)
{
        uint8_t nonce[crypto_aead_xchacha20poly1305_ietf_NPUBBYTES];

        next_nonce(&k->sent, nonce);
        crypto_aead_xchacha20poly1305_ietf_encrypt(to, nullptr, bytes, n, nullptr, 0, nullptr, nonce,
                                                   k->send);
}

bool join_decrypt(struct join_keys *k, uint8_t *bytes, size_t n)
{
        uint8_t nonce[crypto_aead_xchacha20poly1305_ietf_NPUBBYTES];

        next_nonce(&k->received, nonce);
        return n >= JOIN_AUTH_TAG_SIZE &&
               crypto_aead_xchacha20poly1305_ietf_decrypt(bytes, nullptr, nullptr, bytes, n, nullptr, 0,
                                                          nonce, k->receive) == 0;
}
