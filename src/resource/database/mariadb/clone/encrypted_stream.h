/* An encrypted and authenticated stream from one haven-data-copy process to another. Without the secret, an
 * attacker can neither read the data, nor inject any, nor truncate the stream undetected.
 *
 * The receiver first sends a 32-byte hello, most of which is random. The sender derives a key from the secret
 * and the hello, and replies with a libsodium secretstream header. Messages follow, each consisting of a
 * length (4 bytes, little-endian) and the ciphertext. An empty message is a keepalive, and the last message
 * is tagged as final.
 *
 * The receiver listens on the database port, so the hello is also a valid error packet of the MariaDB
 * protocol. A database client that connects therefore fails at once and retries, instead of waiting for more
 * data. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <sodium.h>

#define STREAM_PIECE     65536
#define STREAM_SILENCE_S 30 /* Timeout after which the peer is considered gone. */
#define STREAM_HELLO     32
#define STREAM_FIRST     8 /* Payload size of the first message. */
/* Size of the sender's greeting: the stream header and the first message. */
#define STREAM_GREETING                                                                                      \
        (crypto_secretstream_xchacha20poly1305_HEADERBYTES + 4 + STREAM_FIRST +                              \
         crypto_secretstream_xchacha20poly1305_ABYTES)

struct stream {
        int fd;
        crypto_secretstream_xchacha20poly1305_state state;
};

void stream_make_hello(uint8_t hello[static STREAM_HELLO]);

/* Both of the following functions set a timeout of STREAM_SILENCE_S for reads and writes on `fd`. */

/* Reads the hello and sends the greeting. Returns false and sets errno if the connection fails. */
bool stream_send_begin(struct stream *s, int fd, const char *secret,
                       const uint8_t first[static STREAM_FIRST]);
/* Reads and authenticates the sender's reply to `hello`. The whole greeting must already have arrived.
 * Returns false if the sender does not have the secret. */
bool stream_receive_begin(struct stream *s, int fd, const char *secret,
                          const uint8_t hello[static STREAM_HELLO], uint8_t ret_first[static STREAM_FIRST]);

/* Sends a message of at most STREAM_PIECE bytes. Returns false and sets errno on failure. */
bool stream_send(struct stream *s, const void *bytes, size_t n, bool last);
/* Receives one message, and sets *ret_last if it is the final one. Returns false and sets errno if the
 * connection fails or the message is invalid. */
bool stream_receive(struct stream *s, uint8_t bytes[static STREAM_PIECE], size_t *ret_n, bool *ret_last);
