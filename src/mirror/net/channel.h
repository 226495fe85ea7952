/* Encrypted and authenticated messages between two servers over one TCP connection.
 *
 * Both sides prove that they have the shared key (keys.h), and agree on fresh session keys (libsodium's key
 * exchange and secret stream). A third party cannot read, change, replay or drop anything unnoticed. Each
 * message is one tagged field (base/bytes.h). Several messages are sent together in a frame, which is
 * compressed where that helps. Calls block for as long as the peer's machine is reachable, because a request
 * may take a long time. The first failure ends the connection.
 *
 * A large message has its own frame, which is encrypted in place with a faster cipher (gcm.h). The highest
 * bit of the length field marks such a frame. The two types of frames use separate cipher streams. To keep
 * their order from being changed, each frame authenticates the number of preceding frames of the other
 * type.
 *
 * A side that has sent a request must keep reading. If it accepts no data for CHANNEL_TIMEOUT_S, the sender's
 * kernel drops the connection (TCP_USER_TIMEOUT in tcp(7)). */
#pragma once

#include "base/bytes.h"

#include <stdint.h>

#define CHANNEL_SECRET_SIZE       32
#define CHANNEL_TIMEOUT_S         10 /* timeout in seconds for the handshake, and for an unresponsive peer */
#define CHANNEL_MESSAGE_MAX       49152             /* maximum size of a message in bytes */
#define CHANNEL_LARGE_MESSAGE_MAX ((256 << 10) + 8) /* maximum size of a large message */

struct channel;
struct channel_secret {
        uint8_t bytes[CHANNEL_SECRET_SIZE];
};

/* Size of the client's first message, which is authenticated but not encrypted. It contains the mirror ID, so
 * that a connection can be passed to the right process before the handshake. */
#define CHANNEL_HELLO_SIZE 100
/* Returns the mirror ID in a client's first message. */
uint32_t channel_hello_mirror_id(const uint8_t hello[static CHANNEL_HELLO_SIZE]);

/* Performs the client's handshake for the mirror ID `to`. Takes ownership of `fd`, even on failure. Returns
 * NULL with `errno` set on failure; EACCES means that the peer has failed to prove that it has the key. A
 * server that does not know the client's key closes the connection without an answer, so the client gets
 * ECONNRESET. */
struct channel *channel_client_handshake(int fd, const uint8_t secret[static CHANNEL_SECRET_SIZE],
                                         uint32_t to);
/* Performs the server's handshake with a client that has one of the `known` keys, whose index is stored in
 * `*ret_which`. Ownership and errors are as for channel_client_handshake(). */
struct channel *channel_server_handshake(int fd, const struct channel_secret *known, size_t count,
                                         size_t *ret_which);
void channel_close(struct channel *w);
/* Makes any call that is blocked on the connection fail at once. To be called from another thread. */
void channel_interrupt(struct channel *w);

/* Limits sending to the current value of `*rate` in bytes per second; 0 means no limit. `*rate` must outlive
 * the connection. */
void channel_set_rate_limit(struct channel *w, const _Atomic uint64_t *rate);

/* Begins a message of at most `size` bytes, and returns the writer for its content. After
 * channel_end_message(), the message is buffered until channel_flush() or until the frame is full. */
struct writer *channel_begin_message(struct channel *w, uint8_t tag, size_t size);
void channel_end_message(struct channel *w);
/* Returns the buffer of CHANNEL_LARGE_MESSAGE_MAX bytes for the content of a large message, or NULL if out of
 * memory. */
uint8_t *channel_get_large_message_buffer(struct channel *w);
/* Sends the buffered messages, and then the first `n` bytes of channel_get_large_message_buffer() as one
 * large message. That buffer is overwritten. The peer must have announced that it accepts large messages. The
 * return value is as for channel_flush(). */
int channel_send_large_message(struct channel *w, uint8_t tag, size_t n);
/* Returns true if the last megabyte was sent quickly. Large messages should be used only then: on a slow
 * connection, one takes so long to arrive that this node would appear unresponsive. */
bool channel_is_fast(const struct channel *w);
/* Sends the buffered messages. Returns 0, or the negative errno of the connection's first failure. */
[[nodiscard]] int channel_flush(struct channel *w);
/* Receives the next message. `*ret_message` is valid until the next call. Returns 0 or a negative errno. */
[[nodiscard]] int channel_next_message(struct channel *w, uint8_t *ret_tag, struct reader *ret_message);
/* Returns true if there is something to read within `ms`, or if the connection has failed. */
bool channel_wait_readable(struct channel *w, int ms);
