/* Encrypts and authenticates packets with the cluster key. The code calls this sealing a packet.
 *
 * The body is encrypted with XChaCha20-Poly1305 (draft-irtf-cfrg-xchacha-03, libsodium's
 * crypto_aead_xchacha20poly1305_ietf), with the unencrypted header as associated data. The key is derived
 * from the key in the key file and from the cluster's name, so that two clusters with the same key file
 * cannot read each other's packets. */
#pragma once

#include "net/heartbeat/key.h"
#include "net/heartbeat/packet.h"

#include <stdint.h>

#define CIPHER_NONCE_SIZE 24

struct packet_cipher {
        uint32_t cluster; /* text_hash() of the cluster's name */
        size_t count;
        struct {
                uint32_t id; /* Identifies the key in packet headers, without revealing anything about it. */
                uint8_t key[KEY_BYTES];
        } key[KEYS_MAX];
};

/* Derives the packet keys. The first key encrypts, and all keys are accepted. The caller must erase them with
 * cipher_wipe(). */
void cipher_init(struct packet_cipher *cipher, const char *cluster, const struct keyring *keys);
/* As cipher_init(), but encrypts with the second key if there is one. This is for peers that may not have the
 * first key yet. */
void cipher_init_with_second_key(struct packet_cipher *cipher, const char *cluster,
                                 const struct keyring *keys);
/* Makes the key with this ID the one that encrypts. Does nothing if the cipher has no such key. */
void cipher_select_key(struct packet_cipher *cipher, uint32_t id);
/* Returns whether the two ciphers have the same cluster and the same keys, in the same order. */
bool cipher_equal(const struct packet_cipher *a, const struct packet_cipher *b);
/* Erases the keys from memory. */
void cipher_wipe(struct packet_cipher *cipher);

/* Encrypts a body of `n` bytes, and writes it to `packet` with the header and the authentication tag. Returns
 * the number of bytes written, or -EMSGSIZE. */
int cipher_encrypt(const struct packet_cipher *cipher, const uint8_t *body, size_t n, uint8_t *packet,
                   size_t size);
/* As cipher_encrypt(), but with a nonce from the caller, who must never use it again with this key. For
 * tests. */
int cipher_encrypt_with_nonce(const struct packet_cipher *cipher,
                              const uint8_t nonce[static CIPHER_NONCE_SIZE], const uint8_t *body, size_t n,
                              uint8_t *packet, size_t size);

/* Authenticates and decrypts a packet into `body`, which must have room for PACKET_BODY_MAX bytes. Unless the
 * result is PACKET_ACCEPTED, `body` is invalid and *ret_n is unchanged. */
enum packet_result cipher_decrypt(const struct packet_cipher *cipher, const uint8_t *packet, size_t n,
                                  uint8_t *body, size_t *ret_n);

/* Returns the ID of the key of a packet that cipher_decrypt() has accepted. */
uint32_t cipher_packet_key_id(const uint8_t *packet);
bool cipher_has_key(const struct packet_cipher *cipher, uint32_t id);
