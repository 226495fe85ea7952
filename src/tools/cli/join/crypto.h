/* The key exchange and encryption of haven-join. Two machines agree on session keys over an untrusted
 * network. They authenticate each other with the join token (the "word"), which both know and which is never
 * transmitted.
 *
 * The joining machine sends a hello: a fresh X25519 public key, and a hash of that key, keyed with the token.
 * The inviting node answers only if the hash is correct. The answer is its own public key, and a keyed hash
 * of both keys. The session keys are derived from both the exchange and the token. An eavesdropper therefore
 * learns nothing, even after obtaining the token later. A man in the middle cannot substitute other keys, and
 * a recorded session cannot be replayed.
 *
 * The functions have no side effects, apart from generating random keys. sodium_init() must have been
 * called. */
#pragma once

#include "tools/cli/join/token.h"

#include <stddef.h>
#include <stdint.h>

/* size in bytes of the first handshake message, which the joining machine sends; JOIN_ANSWER_SIZE is the size
 * of the reply */
#define JOIN_HELLO_SIZE    80
#define JOIN_ANSWER_SIZE   64
#define JOIN_AUTH_TAG_SIZE 16 /* bytes that encryption adds to a message */

struct join_keys {
        uint8_t send[32], receive[32];
        uint64_t sent, received; /* numbers of messages sent and received so far; used as nonces */
};

/* The key exchange state that the joining machine keeps between sending its first message (the hello) and
 * receiving the inviting node's answer. */
struct join_handshake {
        uint8_t token_key[32];
        uint8_t secret[32];
        uint8_t hello[JOIN_HELLO_SIZE];
};

/* Starts the key exchange on the joining machine. `word` is the join token. The first message to send is
 * stored in `ret_handshake->hello`. */
void join_handshake_start(const char *word, struct join_handshake *ret_handshake);
/* Runs on the inviting node. Verifies the joining machine's first message (`hello`) with the join token
 * `word`, builds the answer and derives the session keys. Returns false if the sender does not know the
 * token; no answer must be sent then. */
bool join_handshake_respond(const char *word, const uint8_t hello[static JOIN_HELLO_SIZE],
                            uint8_t answer[static JOIN_ANSWER_SIZE], struct join_keys *ret_keys);
/* Completes the key exchange on the joining machine. Verifies the inviting node's answer and derives the
 * session keys. Returns false if the sender does not know the token. Wipes `asking`. */
bool join_handshake_finish(struct join_handshake *asking, const uint8_t answer[static JOIN_ANSWER_SIZE],
                           struct join_keys *ret_keys);

/* Encrypts and authenticates a message. Writes n + JOIN_AUTH_TAG_SIZE bytes to `to`. */
void join_encrypt(struct join_keys *k, const uint8_t *bytes, size_t n, uint8_t *to);
/* Verifies and decrypts a message in place. `n` includes the JOIN_AUTH_TAG_SIZE bytes. Returns false if the
 * message is forged, replayed or out of order. */
bool join_decrypt(struct join_keys *k, uint8_t *bytes, size_t n);
