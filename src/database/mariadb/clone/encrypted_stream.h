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

#include <stddef.h>
#include <stdint.h>

#include <sodium.h>

#define STREAM_CHUNK_SIZE         65536
#define STREAM_TIMEOUT_S          30 /* Timeout after which the peer is considered gone. */
#define STREAM_HELLO_SIZE         32
#define STREAM_FIRST_MESSAGE_SIZE 8 /* Payload size of the first message. */
/* Size of the sender's greeting: the stream header and the first message. */
#define STREAM_GREETING_SIZE                                                                                 \
        (crypto_secretstream_xchacha20poly1305_HEADERBYTES + 4 + STREAM_FIRST_MESSAGE_SIZE +                 \
         crypto_secretstream_xchacha20poly1305_ABYTES)

struct maria_stream {
        int fd;
        crypto_secretstream_xchacha20poly1305_state state;
};

void maria_stream_make_hello(uint8_t hello[static STREAM_HELLO_SIZE]);

/* Both of the following functions set a timeout of STREAM_TIMEOUT_S for reads and writes on `fd`. */

/* Performs the sender's side of the handshake: reads the receiver's hello, and replies with the stream header
 * and the message `first`. Returns false and sets errno if the connection fails. */
bool maria_stream_init_sender(struct maria_stream *s, int fd, const char *secret,
                              const uint8_t first[static STREAM_FIRST_MESSAGE_SIZE]);
/* Reads and authenticates the sender's reply to `hello`. The whole reply (STREAM_GREETING_SIZE bytes) must
 * already have arrived. Returns false if the sender does not have the secret. */
bool maria_stream_init_receiver(struct maria_stream *s, int fd, const char *secret,
                                const uint8_t hello[static STREAM_HELLO_SIZE],
                                uint8_t ret_first[static STREAM_FIRST_MESSAGE_SIZE]);

/* Sends a message of at most STREAM_CHUNK_SIZE bytes. Returns false and sets errno on failure. */
bool maria_stream_send(struct maria_stream *s, const void *bytes, size_t n, bool last);
/* Receives one message, and sets *ret_last if it is the final one. Returns false and sets errno if the
 * connection fails or the message is invalid. */
bool maria_stream_receive(struct maria_stream *s, uint8_t bytes[static STREAM_CHUNK_SIZE], size_t *ret_n,
                          bool *ret_last);
