/* wire.h - sealed messages between two nodes over one connection.
 *
 * Both prove by the cluster's key that they have it, and agree on fresh keys for what follows (libsodium's
 * key exchange and secret stream): nobody else can read, change, repeat or leave out anything. Messages are
 * fields (base/bytes.h) that travel together in frames, compressed where that helps. Calls wait as long as the
 * other machine is there: what is asked may take its time. The first failure ends a connection.
 *
 * A large message has a frame of its own, which is encrypted with a faster cipher (gcm.h) and is not copied on its way. The highest
 * bit of its length marks such a frame. Each frame authenticates the number of preceding frames of the other type.
 *
 * Who has asked is to read: a machine that takes nothing for WIRE_PATIENCE is gone, too, for the kernel of the one that
 * sends (TCP_USER_TIMEOUT in tcp(7)). */
#pragma once

#include "base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

#define WIRE_SECRET   32
#define WIRE_PATIENCE 10    /* seconds for a greeting, and until a machine that is silent is gone */
#define WIRE_CONTENT  49152 /* bytes of one message at most */
#define WIRE_LARGE    ((256 << 10) + 8) /* and of a large one */

struct wire;
struct wire_secret {
        uint8_t bytes[WIRE_SECRET];
};

/* The hello of who calls: in clear but for its proof. `to` says which mirror is meant, so that a connection can
 * be given to whom it concerns before it is answered. */
#define WIRE_HELLO 100
uint32_t wire_meant(const uint8_t hello[static WIRE_HELLO]);

/* Takes `fd` over, also when it fails: NULL, and `errno` says why; EACCES: the other has another key. */
struct wire *wire_call(int fd, const uint8_t secret[static WIRE_SECRET], uint32_t to);
/* Takes a call from whoever has one of the secrets, which is `*ret_which`. */
struct wire *wire_answer(int fd, const struct wire_secret *known, size_t count, size_t *ret_which);
void wire_close(struct wire *w);
/* From another thread: whoever waits in a call comes back at once, with an error. */
void wire_interrupt(struct wire *w);

/* Sends no more bytes a second than `*rate` says at any time; 0: no limit. It outlives the connection. */
void wire_pace(struct wire *w, const _Atomic uint64_t *rate);

/* Begins a message of at most `size` bytes, which goes to the writer that is returned; it waits until
 * wire_flush() or until there are many. */
struct writer *wire_begin(struct wire *w, uint8_t tag, size_t size);
void wire_end(struct wire *w);
/* The buffer for the content of a large message, of WIRE_LARGE bytes. NULL: no memory. */
uint8_t *wire_large_buffer(struct wire *w);
/* Sends the waiting messages, and then the first `n` bytes of that buffer, which is overwritten. Only for a peer that has announced
 * that it accepts large messages. Returns as wire_flush(). */
int wire_send_large(struct wire *w, uint8_t tag, size_t n);
/* Whether the last megabyte left so quickly that a large message would not make this node appear silent. */
bool wire_is_fast(const struct wire *w);
/* 0 or the negative errno of the first failure. */
int wire_flush(struct wire *w);
/* The next message; `*ret_message` is valid until the call after it. */
int wire_next(struct wire *w, uint8_t *ret_tag, struct reader *ret_message);
/* Whether there is something to read within `ms`. */
bool wire_wait(struct wire *w, int ms);
