/* Encrypts and decrypts the large frames of a mirror connection with OpenSSL's AES-256-GCM. */
#include "mirror/net/gcm.h"

#include "base/bytes.h"

#include <errno.h>
#include <limits.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <sodium.h>
#include <string.h>

#define NONCE_SIZE 12

bool gcm_is_accelerated(void)
{
        return crypto_aead_aes256gcm_is_available();
}

static void rotate_key(struct gcm *g)
{
        static const char purpose[] = "haven mirror aes-256-gcm";
        uint8_t key[GCM_KEY_SIZE];

        crypto_generichash(key, GCM_KEY_SIZE, (const uint8_t *)purpose, sizeof(purpose) - 1, g->key,
                           GCM_KEY_SIZE);
        memcpy(g->key, key, GCM_KEY_SIZE);
        sodium_memzero(key, GCM_KEY_SIZE);
}

void gcm_init(struct gcm *g, const uint8_t session_key[static GCM_KEY_SIZE])
{
        *g = (struct gcm){0};
        memcpy(g->key, session_key, GCM_KEY_SIZE);
        rotate_key(g);
}

void gcm_destroy(struct gcm *g)
{
        EVP_CIPHER_CTX_free(g->context);
        sodium_memzero(g, sizeof(*g));
}

/* Initializes OpenSSL only on first use, to save memory. The configuration file is not loaded, because it
 * could disable a cipher that was already announced to the peer. The exit handler is disabled, because it
 * would free memory that other threads still use. */
static bool create_context(struct gcm *g, bool encrypts)
{
        if (!OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ATEXIT, nullptr))
                return false;
        g->context = EVP_CIPHER_CTX_new();
        return g->context &&
               EVP_CipherInit_ex(g->context, EVP_aes_256_gcm(), nullptr, nullptr, nullptr, encrypts) == 1;
}

/* Encrypts or decrypts one frame. The caller handles the GCM authentication tag. */
static bool crypt_frame(struct gcm *g, bool encrypts, uint8_t *bytes, size_t n, uint64_t position)
{
        uint8_t nonce[NONCE_SIZE], associated[sizeof(position)];
        struct writer to;
        int length;

        if (n > INT_MAX || (!g->context && !create_context(g, encrypts)))
                return false;
        if (g->frames > 0 && g->frames % GCM_FRAMES_PER_KEY == 0)
                rotate_key(g);
        writer_init(&to, nonce, sizeof(nonce));
        writer_put_u32(&to, 0);
        writer_put_u64(&to, g->frames++);
        writer_init(&to, associated, sizeof(associated));
        writer_put_u64(&to, position);
        return EVP_CipherInit_ex(g->context, nullptr, nullptr, g->key, nonce, encrypts) == 1 &&
               EVP_CipherUpdate(g->context, nullptr, &length, associated, sizeof(associated)) == 1 &&
               EVP_CipherUpdate(g->context, bytes, &length, bytes, (int)n) == 1;
}

int gcm_encrypt(struct gcm *g, uint8_t *bytes, size_t n, uint64_t position)
{
        int length;
        bool done = crypt_frame(g, true, bytes, n, position) &&
                    EVP_CipherFinal_ex(g->context, bytes + n, &length) == 1 &&
                    EVP_CIPHER_CTX_ctrl(g->context, EVP_CTRL_AEAD_GET_TAG, GCM_TAG_SIZE, bytes + n) == 1;

        return done ? 0 : -ENOMEM;
}

int gcm_decrypt(struct gcm *g, uint8_t *bytes, size_t n, uint64_t position)
{
        int length;

        if (!crypt_frame(g, false, bytes, n, position) ||
            EVP_CIPHER_CTX_ctrl(g->context, EVP_CTRL_AEAD_SET_TAG, GCM_TAG_SIZE, bytes + n) != 1)
                return -ENOMEM;
        return EVP_CipherFinal_ex(g->context, bytes + n, &length) == 1 ? 0 : -EBADMSG;
}
