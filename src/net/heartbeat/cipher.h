/* Encrypts and authenticates packets with the cluster key. The code calls this sealing a packet.
 *
 * The body is encrypted with XChaCha20-Poly1305 (draft-irtf-cfrg-xchacha-03, libsodium's
 * crypto_aead_xchacha20poly1305_ietf), with the unencrypted header as associated data. The key is derived
 * from the key in the key file and from the cluster's name, so that two clusters with the same key file
 * cannot read each other's packets. */
#pragma once

#include "net/heartbeat/key.h"
#include "net/heartbeat/packet.h"

#include <stdbool.h>
#include <stdint.h>

#define SEAL_NONCE 24

struct seal {
        uint32_t cluster; /* text_id() of the cluster's name */
        size_t count;
        struct {
                uint32_t id; /* sent in the header; reveals nothing about the key */
                uint8_t key[KEY_BYTES];
        } key[KEYS_MAX];
};

/* Derives the packet keys. The first key encrypts, and all keys are accepted. The caller must erase them with
 * seal_done(). */
void seal_init(struct seal *s, const char *cluster, const struct keyring *keys);
/* As seal_init(), but encrypts with the second key if there is one. This is for peers that may not have the
 * first key yet. */
void seal_init_second(struct seal *s, const char *cluster, const struct keyring *keys);
/* Returns whether both have the same cluster and the same keys, in the same order. */
bool seal_equal(const struct seal *a, const struct seal *b);
/* Erases the keys from memory. */
void seal_done(struct seal *s);

/* Builds the packet for a body of `n` bytes. Returns the number of bytes written, or -EMSGSIZE. */
int seal_close(const struct seal *s, const uint8_t *body, size_t n, uint8_t *packet, size_t size);
/* As seal_close(), but with a nonce from the caller, who must never use it again with this key. For tests. */
int seal_close_with(const struct seal *s, const uint8_t nonce[static SEAL_NONCE], const uint8_t *body,
                    size_t n, uint8_t *packet, size_t size);

/* Authenticates and decrypts a packet into `body`, which must have room for PACKET_BODY_MAX bytes. Unless the
 * result is PACKET_ACCEPTED, `body` is invalid and *ret_n is unchanged. */
enum packet_refusal seal_open(const struct seal *s, const uint8_t *packet, size_t n, uint8_t *body,
                              size_t *ret_n);

/* Returns the ID of the key of a packet that seal_open() has accepted. */
uint32_t seal_key_of(const uint8_t *packet);
bool seal_has_key(const struct seal *s, uint32_t id);
