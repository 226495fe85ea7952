/* AES-256-GCM for one direction of a mirror connection. With AES instructions, it takes a third of the
 * processor time of libsodium's stream cipher.
 *
 * The nonce is the number of the frame, so the receiver accepts each frame only once and only in order. The
 * key is replaced by its hash after every GCM_FRAMES_PER_KEY frames, which keeps the amount of data per key
 * far below the limit of GCM. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define GCM_KEY_SIZE       32
#define GCM_TAG_SIZE       16
#define GCM_FRAMES_PER_KEY 16384

struct gcm {
        uint8_t key[GCM_KEY_SIZE];
        uint64_t frames;                   /* number of frames processed */
        struct evp_cipher_ctx_st *context; /* NULL until the first frame */
};

/* Returns true if this processor has AES instructions. */
bool gcm_is_accelerated(void);
/* Derives the key from `session_key`, which must be new for each connection and direction. */
void gcm_init(struct gcm *g, const uint8_t session_key[static GCM_KEY_SIZE]);
void gcm_destroy(struct gcm *g);
/* Encrypt or decrypt `n` bytes in place; the tag follows those bytes. `position` is authenticated, and must
 * be the same on both sides. Both functions return 0 or a negative errno, which is -EBADMSG if the frame is
 * not authentic. After an error, `g` must not be used again. */
[[nodiscard]] int gcm_encrypt(struct gcm *g, uint8_t *bytes, size_t n, uint64_t position);
int gcm_decrypt(struct gcm *g, uint8_t *bytes, size_t n, uint64_t position);
