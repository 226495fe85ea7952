/* The handshake and message encryption of haven-join, built on libsodium's X25519, BLAKE2b and
 * XChaCha20-Poly1305. */
#include "tools/cli/join/crypto.h"

#include <assert.h>
#include <sodium.h>
#include <string.h>

#define KEY   32
#define HASH  32
#define MAGIC 16

static const uint8_t magic[MAGIC] = "haven join 1\r\n";

static_assert(KEY == crypto_scalarmult_BYTES, "X25519's keys");
static_assert(KEY == crypto_aead_xchacha20poly1305_ietf_KEYBYTES, "the key is libsodium's");
static_assert(JOIN_SEAL == crypto_aead_xchacha20poly1305_ietf_ABYTES, "the tag is libsodium's");
static_assert(JOIN_HELLO == MAGIC + KEY + HASH && JOIN_ANSWER == KEY + HASH, "what they are made of");

static void key_of(const char *word, uint8_t key[static KEY])
{
        crypto_generichash(key, KEY, (const uint8_t *)word, strlen(word), magic, MAGIC);
}

/* Computes a keyed BLAKE2b hash of the handshake so far. The letter `use` separates the purposes: 'H' for the
 * hello, 'A' for the answer, and 'K' for the session keys. */
static void hash(const uint8_t key[static KEY], char use, const uint8_t *hello, const uint8_t *answer,
                 const uint8_t *shared, uint8_t *to, size_t n)
{
        crypto_generichash_state state;

        crypto_generichash_init(&state, key, KEY, n);
        crypto_generichash_update(&state, (const uint8_t *)&use, 1);
        crypto_generichash_update(&state, hello, MAGIC + KEY);
        if (answer)
                crypto_generichash_update(&state, answer, KEY);
        if (shared)
                crypto_generichash_update(&state, shared, KEY);
        crypto_generichash_final(&state, to, n);
        sodium_memzero(&state, sizeof(state));
}

static bool is_good(const uint8_t key[static KEY], char use, const uint8_t *hello, const uint8_t *answer,
                    const uint8_t *given)
{
        uint8_t wanted[HASH];

        hash(key, use, hello, answer, NULL, wanted, HASH);
        return sodium_memcmp(wanted, given, HASH) == 0;
}

/* Derives the session keys. `joins` is true on the joining machine. Returns false if the peer's public key is
 * invalid. */
static bool make_keys(const uint8_t word[static KEY], const uint8_t secret[static KEY], bool joins,
                      const uint8_t *hello, const uint8_t *answer, struct join_keys *ret_keys)
{
        uint8_t shared[KEY], both[2 * KEY];

        if (crypto_scalarmult(shared, secret, joins ? answer : hello + MAGIC) != 0)
                return false;
        hash(word, 'K', hello, answer, shared, both, sizeof(both));
        *ret_keys = (struct join_keys){0};
        memcpy(joins ? ret_keys->send : ret_keys->receive, both, KEY);
        memcpy(joins ? ret_keys->receive : ret_keys->send, both + KEY, KEY);
        sodium_memzero(shared, sizeof(shared));
        sodium_memzero(both, sizeof(both));
        return true;
}

void join_ask(const char *word, struct join_asking *ret_asking)
{
        struct join_asking *a = ret_asking;

        key_of(word, a->word);
        randombytes_buf(a->secret, KEY);
        memcpy(a->hello, magic, MAGIC);
        crypto_scalarmult_base(a->hello + MAGIC, a->secret);
        hash(a->word, 'H', a->hello, NULL, NULL, a->hello + MAGIC + KEY, HASH);
}

bool join_answer(const char *word, const uint8_t hello[static JOIN_HELLO], uint8_t answer[static JOIN_ANSWER],
                 struct join_keys *ret_keys)
{
        uint8_t key[KEY], secret[KEY];

        key_of(word, key);
        bool good = memcmp(hello, magic, MAGIC) == 0 && is_good(key, 'H', hello, NULL, hello + MAGIC + KEY);
        if (good) {
                randombytes_buf(secret, KEY);
                crypto_scalarmult_base(answer, secret);
                hash(key, 'A', hello, answer, NULL, answer + KEY, HASH);
                good = make_keys(key, secret, false, hello, answer, ret_keys);
        }
        sodium_memzero(key, sizeof(key));
        sodium_memzero(secret, sizeof(secret));
        return good;
}

bool join_agree(struct join_asking *a, const uint8_t answer[static JOIN_ANSWER], struct join_keys *ret_keys)
{
        bool good = is_good(a->word, 'A', a->hello, answer, answer + KEY) &&
                    make_keys(a->word, a->secret, true, a->hello, answer, ret_keys);

        sodium_memzero(a, sizeof(*a));
        return good;
}

/* Builds the next nonce from the message counter `n`, and increments the counter. Each direction has its own
 * key and counter, so a nonce is never reused with the same key. */
static void count(uint64_t *n, uint8_t nonce[static crypto_aead_xchacha20poly1305_ietf_NPUBBYTES])
{
        memset(nonce, 0, crypto_aead_xchacha20poly1305_ietf_NPUBBYTES);
        for (int i = 0; i < 8; i++)
                nonce[i] = (uint8_t)(*n >> 8 * i);
        ++*n;
}

void join_seal(struct join_keys *k, const uint8_t *bytes, size_t n, uint8_t *to)
{
        uint8_t nonce[crypto_aead_xchacha20poly1305_ietf_NPUBBYTES];

        count(&k->sent, nonce);
        crypto_aead_xchacha20poly1305_ietf_encrypt(to, NULL, bytes, n, NULL, 0, NULL, nonce, k->send);
}

bool join_open(struct join_keys *k, uint8_t *bytes, size_t n)
{
        uint8_t nonce[crypto_aead_xchacha20poly1305_ietf_NPUBBYTES];

        count(&k->received, nonce);
        return n >= JOIN_SEAL && crypto_aead_xchacha20poly1305_ietf_decrypt(bytes, NULL, NULL, bytes, n, NULL,
                                                                            0, nonce, k->receive) == 0;
}
