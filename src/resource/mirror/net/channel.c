/* Implements the handshake, framing, compression, encryption and rate limit of mirror connections. */
#include "resource/mirror/net/channel.h"

#include "base/clock.h"
#include "base/io.h"
#include "resource/mirror/net/gcm.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>
#include <zstd.h>

#define MAGIC  "haven mirror 1\r\n"
#define PROOF  32
#define KEY    32
#define ANSWER (KEY + PROOF)
#define FRAME  65536 /* maximum bytes of messages in one frame */
#define PACKED (1 + FRAME + FRAME / 128 + 64)
#define SEALED (PACKED + crypto_secretstream_xchacha20poly1305_ABYTES)
#define SMALL  256 /* frames up to this size are not worth compressing */
#define DULL   15 /* number of frames for which compression is skipped after a large frame did not compress */
/* after an idle period, the sender may run ahead of the rate limit by at most this many microseconds */
#define UNUSED 100000

#define LENGTH      4 /* size of the length field before each frame */
#define LARGE_BIT   0x80000000U
#define LARGE_HEAD  2
#define LARGE_FRAME (LENGTH + LARGE_HEAD + WIRE_LARGE + GCM_TAG)
#define SAMPLE      (1 << 20) /* number of bytes over which the speed is measured */
#define SAMPLE_FAST 500000    /* maximum microseconds that these bytes take on a fast connection */

_Static_assert(WIRE_HELLO == 16 + 4 + KEY + PROOF + 16, "what it is made of");
_Static_assert(crypto_kx_PUBLICKEYBYTES == KEY && crypto_kx_SESSIONKEYBYTES == KEY, "X25519's keys");

struct large {
        uint8_t plain[LARGE_FRAME], packed[LARGE_FRAME];
};

struct wire {
        int fd, error;
        const _Atomic uint64_t *rate; /* NULL means no limit */
        int64_t free_at;              /* when the next frame may be sent, in microseconds */
        unsigned dull; /* remaining frames that are assumed to be incompressible, such as video */
        crypto_secretstream_xchacha20poly1305_state out, in;
        uint64_t frames_out, frames_in; /* numbers of ordinary frames */
        struct gcm large_out, large_in;
        struct large *sending, *receiving; /* NULL until they are needed */
        size_t sample_bytes;
        int64_t sample_began; /* in microseconds */
        bool fast;
        struct writer writer; /* writes the frame that is being assembled */
        uint8_t *part;        /* start of the message that is being written */
        struct reader reader; /* reads the frame that was received last */
        uint8_t frame[FRAME], heard[FRAME], packed[PACKED], sealed[LENGTH + SEALED];
};

/* --- Socket I/O --- */

static int fail(struct wire *w, int error)
{
        if (!w->error)
                w->error = error ? error : -ECONNRESET;
        return w->error;
}

static int send_all(int fd, const void *bytes, size_t n)
{
        int error = io_send_all(fd, bytes, n);

        return error == -EAGAIN ? -ETIMEDOUT : error;
}

static int receive_all(int fd, void *bytes, size_t n)
{
        int error = io_recv_all(fd, bytes, n);

        return error == -EAGAIN ? -ETIMEDOUT : error;
}

/* --- Handshake --- */

static void prove(const uint8_t secret[static WIRE_SECRET], char side, const void *a, size_t an,
                  const void *b, size_t bn, uint8_t proof[static PROOF])
{
        crypto_generichash_state state;

        crypto_generichash_init(&state, secret, WIRE_SECRET, PROOF);
        crypto_generichash_update(&state, (const uint8_t *)&side, 1);
        crypto_generichash_update(&state, a, an);
        crypto_generichash_update(&state, b, bn);
        crypto_generichash_final(&state, proof, PROOF);
        sodium_memzero(&state, sizeof(state));
}

/* Mixes the shared key into a session key. */
static void mix(const uint8_t secret[static WIRE_SECRET], uint8_t key[static KEY])
{
        uint8_t mixed[KEY];

        crypto_generichash(mixed, KEY, key, KEY, secret, WIRE_SECRET);
        memcpy(key, mixed, KEY);
        sodium_memzero(mixed, KEY);
}

uint32_t wire_meant(const uint8_t hello[static WIRE_HELLO])
{
        uint32_t to;

        memcpy(&to, hello + 16, 4);
        return ntohl(to);
}

static void set_up(int fd)
{
        struct timeval patience = {.tv_sec = WIRE_PATIENCE};
        int one = 1;

        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
}

static struct wire *make(int fd)
{
        struct wire *w = calloc(1, sizeof(*w));

        if (!w) {
                close(fd);
                errno = ENOMEM;
                return NULL;
        }
        w->fd = fd;
        set_up(fd);
        writer_init(&w->writer, w->frame, FRAME);
        return w;
}

static struct wire *give_up(struct wire *w, int error)
{
        wire_close(w);
        errno = -error;
        return NULL;
}

/* Replaces the handshake's timeouts with TCP keepalives, so that only a failure of the peer's machine ends a
 * wait. */
static void be_patient(int fd)
{
        struct timeval for_ever = {0};
        int one = 1, idle = WIRE_PATIENCE / 2, each = 1, count = WIRE_PATIENCE / 2, ms = WIRE_PATIENCE * 1000;

        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &for_ever, sizeof(for_ever));
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &for_ever, sizeof(for_ever));
        setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof(one));
        setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
        setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &each, sizeof(each));
        setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof(count));
        setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof(ms));
}

/* Exchanges the headers that begin the encrypted stream in each direction. */
static int begin_streams(struct wire *w, uint8_t send_key[static KEY], uint8_t receive_key[static KEY])
{
        uint8_t header[crypto_secretstream_xchacha20poly1305_HEADERBYTES];

        crypto_secretstream_xchacha20poly1305_init_push(&w->out, header, send_key);
        int error = send_all(w->fd, header, sizeof(header));
        error = error ? error : receive_all(w->fd, header, sizeof(header));
        if (!error && crypto_secretstream_xchacha20poly1305_init_pull(&w->in, header, receive_key) != 0)
                error = -EACCES;
        gcm_init(&w->large_out, send_key);
        gcm_init(&w->large_in, receive_key);
        be_patient(w->fd);
        sodium_memzero(send_key, KEY);
        sodium_memzero(receive_key, KEY);
        return error;
}

/* Starts the encrypted streams after the peer has been authenticated, or closes the connection if `error` is
 * set. */
static struct wire *begin(struct wire *w, const uint8_t secret[static WIRE_SECRET], uint8_t in[static KEY],
                          uint8_t out[static KEY], int error)
{
        if (error)
                return give_up(w, error);
        mix(secret, in);
        mix(secret, out);
        error = begin_streams(w, out, in);
        return error ? give_up(w, error) : w;
}

struct wire *wire_call(int fd, const uint8_t secret[static WIRE_SECRET], uint32_t to)
{
        uint8_t hello[WIRE_HELLO] = MAGIC, own[KEY], answer[ANSWER], proof[PROOF], in[KEY], out[KEY];
        struct wire *w = make(fd);

        if (!w)
                return NULL;
        to = htonl(to);
        memcpy(hello + 16, &to, 4);
        crypto_kx_keypair(hello + 20, own);
        randombytes_buf(hello + 20 + KEY, 16);
        prove(secret, 'C', hello, WIRE_HELLO - PROOF, "", 0, hello + WIRE_HELLO - PROOF);
        int error = send_all(fd, hello, sizeof(hello));
        error = error ? error : receive_all(fd, answer, sizeof(answer));
        prove(secret, 'S', hello, sizeof(hello), answer, KEY, proof);
        if (!error && sodium_memcmp(proof, answer + KEY, PROOF) != 0)
                error = -EACCES;
        if (!error && crypto_kx_client_session_keys(in, out, hello + 20, own, answer) != 0)
                error = -EACCES;
        sodium_memzero(own, sizeof(own));
        return begin(w, secret, in, out, error);
}

/* Returns the index of the key that authenticates `hello`, or `count` if none does. */
static size_t find_secret(const uint8_t hello[static WIRE_HELLO], const struct wire_secret *known,
                          size_t count)
{
        uint8_t proof[PROOF];

        for (size_t i = 0; i < count && memcmp(hello, MAGIC, 16) == 0; i++) {
                prove(known[i].bytes, 'C', hello, WIRE_HELLO - PROOF, "", 0, proof);
                if (sodium_memcmp(proof, hello + WIRE_HELLO - PROOF, PROOF) == 0)
                        return i;
        }
        return count;
}

struct wire *wire_answer(int fd, const struct wire_secret *known, size_t count, size_t *ret_which)
{
        uint8_t hello[WIRE_HELLO] = {0}, own[KEY], answer[ANSWER], in[KEY], out[KEY];

        set_up(fd);
        int error = receive_all(fd, hello, sizeof(hello));
        size_t which = error ? count : find_secret(hello, known, count);
        if (!error && which == count)
                error = -EACCES;
        if (error) { /* No memory is allocated for an unauthenticated peer. */
                close(fd);
                errno = -error;
                return NULL;
        }
        const uint8_t *secret = known[which].bytes;
        struct wire *w = make(fd);
        if (!w)
                return NULL;
        *ret_which = which;
        crypto_kx_keypair(answer, own);
        prove(secret, 'S', hello, sizeof(hello), answer, KEY, answer + KEY);
        error = send_all(fd, answer, sizeof(answer));
        if (!error && crypto_kx_server_session_keys(in, out, answer, own, hello + 20) != 0)
                error = -EACCES;
        sodium_memzero(own, sizeof(own));
        return begin(w, secret, in, out, error);
}

static void free_large(struct large *l)
{
        if (l)
                sodium_memzero(l, sizeof(*l));
        free(l);
}

void wire_close(struct wire *w)
{
        if (!w)
                return;
        close(w->fd);
        gcm_done(&w->large_out);
        gcm_done(&w->large_in);
        free_large(w->sending);
        free_large(w->receiving);
        sodium_memzero(w, sizeof(*w));
        free(w);
}

void wire_interrupt(struct wire *w)
{
        shutdown(w->fd, SHUT_RDWR);
}

/* --- Frames --- */

/* Returns the compressed size, or 0 if compression does not help. */
static size_t compress(struct wire *w, uint8_t *to, size_t room, const uint8_t *bytes, size_t n)
{
        if (w->dull > 0) {
                w->dull--;
        } else if (n > SMALL) {
                size_t packed = ZSTD_compress(to, room, bytes, n, 1);
                if (!ZSTD_isError(packed) && packed < n - n / 8)
                        return packed;
                w->dull = n > FRAME / 4 ? DULL : 0;
        }
        return 0;
}

/* Copies the frame to `w->packed`, compressed if that helps. The first byte says whether it is compressed. */
static size_t pack(struct wire *w, size_t n)
{
        size_t packed = compress(w, w->packed + 1, PACKED - 1, w->frame, n);

        w->packed[0] = packed > 0;
        if (packed == 0)
                memcpy(w->packed + 1, w->frame, n);
        return 1 + (packed > 0 ? packed : n);
}

void wire_pace(struct wire *w, const _Atomic uint64_t *rate)
{
        w->rate = rate;
}

/* Waits until the rate limit allows `n` more bytes, or until the connection ends. */
static void await_turn(struct wire *w, size_t n)
{
        uint64_t rate = w->rate ? *w->rate : 0;
        struct pollfd end = {.fd = w->fd};
        int64_t now = clock_now_us(CLOCK_MONOTONIC);

        if (rate == 0)
                return;
        if (w->free_at < now - UNUSED)
                w->free_at = now - UNUSED;
        for (; w->free_at > now && poll(&end, 1, (int)((w->free_at - now + 999) / 1000)) == 0;
             now = clock_now_us(CLOCK_MONOTONIC))
                ;
        w->free_at += (int64_t)(1000000ULL * n / rate);
}

bool wire_is_fast(const struct wire *w)
{
        return w->fast;
}

static void measure_speed(struct wire *w, size_t n)
{
        w->sample_bytes += n;
        if (w->sample_bytes < SAMPLE)
                return;
        int64_t now = clock_now_us(CLOCK_MONOTONIC);
        w->fast = now - w->sample_began < SAMPLE_FAST;
        w->sample_began = now;
        w->sample_bytes = 0;
}

/* Sends a frame. `frame` has room for the length field, followed by `n` bytes of data. */
static int send_frame(struct wire *w, uint8_t *frame, size_t n, uint32_t flags)
{
        uint32_t length = htonl((uint32_t)n | flags);

        memcpy(frame, &length, LENGTH);
        await_turn(w, n);
        int error = send_all(w->fd, frame, LENGTH + n);
        measure_speed(w, n);
        return error ? fail(w, error) : 0;
}

/* Builds the associated (authenticated) data of an ordinary frame, which is the number of large frames so
 * far. Returns its size. The size is 0 until the first large frame, for compatibility with releases that have
 * no large frames. */
static size_t count_large(const struct gcm *g, uint8_t ret_bytes[static 8])
{
        struct writer to;

        writer_init(&to, ret_bytes, 8);
        put_u64(&to, g->frames);
        return g->frames > 0 ? 8 : 0;
}

int wire_flush(struct wire *w)
{
        size_t n = (size_t)(w->writer.at - w->frame);
        unsigned long long sealed;
        uint8_t count[8];

        assert(!w->part && !w->writer.failed);
        if (w->error || n == 0)
                return w->error;
        n = pack(w, n);
        size_t counted = count_large(&w->large_out, count);
        crypto_secretstream_xchacha20poly1305_push(&w->out, w->sealed + LENGTH, &sealed, w->packed, n, count,
                                                   counted, 0);
        w->frames_out++;
        writer_init(&w->writer, w->frame, FRAME);
        return send_frame(w, w->sealed, (size_t)sealed, 0);
}

static int receive_ordinary(struct wire *w, uint32_t length)
{
        uint8_t tag, count[8];
        size_t counted = count_large(&w->large_in, count);
        unsigned long long n = 0;

        if (length > SEALED || length <= crypto_secretstream_xchacha20poly1305_ABYTES)
                return -EBADMSG;
        int error = receive_all(w->fd, w->sealed, length);
        if (error)
                return error;
        if (crypto_secretstream_xchacha20poly1305_pull(&w->in, w->packed, &n, &tag, w->sealed, length, count,
                                                       counted) != 0 ||
            n < 1 || (w->packed[0] != 1 && n - 1 > FRAME))
                return -EBADMSG;
        w->frames_in++;
        size_t size = (size_t)n - 1;
        if (w->packed[0] == 1)
                size = ZSTD_decompress(w->heard, FRAME, w->packed + 1, (size_t)n - 1);
        else
                memcpy(w->heard, w->packed + 1, size);
        if (w->packed[0] == 1 && ZSTD_isError(size))
                return -EBADMSG;
        reader_init(&w->reader, w->heard, size);
        return 0;
}

/* --- Large frames: a compression flag, the message's tag, and the content --- */

static bool allocate(struct large **buffers)
{
        if (!*buffers)
                *buffers = malloc(sizeof(**buffers));
        return *buffers != NULL;
}

uint8_t *wire_large_buffer(struct wire *w)
{
        return allocate(&w->sending) ? w->sending->plain + LENGTH + LARGE_HEAD : NULL;
}

int wire_send_large(struct wire *w, uint8_t tag, size_t n)
{
        struct large *l = w->sending;
        size_t content = LENGTH + LARGE_HEAD;

        assert(l && n <= WIRE_LARGE);
        if (wire_flush(w))
                return w->error;
        size_t packed = compress(w, l->packed + content, WIRE_LARGE, l->plain + content, n);
        uint8_t *frame = packed > 0 ? l->packed : l->plain;
        frame[LENGTH] = packed > 0;
        frame[LENGTH + 1] = tag;
        n = LARGE_HEAD + (packed > 0 ? packed : n);
        int error = gcm_encrypt(&w->large_out, frame + LENGTH, n, w->frames_out);
        return error ? fail(w, error) : send_frame(w, frame, n + GCM_TAG, LARGE_BIT);
}

static int receive_large(struct wire *w, uint32_t length, uint8_t *ret_tag, struct reader *ret_message)
{
        if (length < LARGE_HEAD + GCM_TAG || length > LARGE_HEAD + WIRE_LARGE + GCM_TAG)
                return -EBADMSG;
        if (!allocate(&w->receiving))
                return -ENOMEM;
        uint8_t *frame = w->receiving->packed, *content = frame + LARGE_HEAD;
        size_t n = length - LARGE_HEAD - GCM_TAG;
        int error = receive_all(w->fd, frame, length);
        error = error ? error : gcm_decrypt(&w->large_in, frame, length - GCM_TAG, w->frames_in);
        if (error)
                return error;
        if (frame[0] == 1) {
                n = ZSTD_decompress(w->receiving->plain, WIRE_LARGE, content, n);
                content = w->receiving->plain;
        }
        if (frame[0] > 1 || ZSTD_isError(n))
                return -EBADMSG;
        *ret_tag = frame[1];
        reader_init(ret_message, content, n);
        return 0;
}

/* --- Messages --- */

struct writer *wire_begin(struct wire *w, uint8_t tag, size_t size)
{
        assert(!w->part && size <= WIRE_CONTENT);
        if ((size_t)(w->writer.end - w->writer.at) < size + 8)
                (void)wire_flush(w);
        if (w->error)
                writer_init(&w->writer, w->frame, FRAME);
        w->part = field_begin(&w->writer, tag);
        return &w->writer;
}

void wire_end(struct wire *w)
{
        part_end(&w->writer, w->part);
        w->part = NULL;
}

int wire_next(struct wire *w, uint8_t *ret_tag, struct reader *ret_message)
{
        while (!w->error && reader_left(&w->reader) == 0) {
                uint32_t length = 0;
                int error = receive_all(w->fd, &length, LENGTH);

                length = ntohl(length);
                if (!error)
                        error = length & LARGE_BIT
                                        ? receive_large(w, length & ~LARGE_BIT, ret_tag, ret_message)
                                        : receive_ordinary(w, length);
                if (error)
                        return fail(w, error);
                if (length & LARGE_BIT)
                        return 0;
        }
        if (w->error)
                return w->error;
        *ret_tag = get_u8(&w->reader);
        get_part(&w->reader, ret_message);
        return w->reader.failed ? fail(w, -EBADMSG) : 0;
}

bool wire_wait(struct wire *w, int ms)
{
        struct pollfd p = {.fd = w->fd, .events = POLLIN};

        return w->error || reader_left(&w->reader) > 0 || poll(&p, 1, ms) > 0;
}
