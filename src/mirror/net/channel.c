/* Implements the handshake, framing, compression, encryption and rate limit of mirror connections. */
#include "mirror/net/channel.h"

#include "base/clock.h"
#include "base/io.h"
#include "base/net/socket.h"
#include "mirror/net/gcm.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <zstd.h>

#define HELLO_MAGIC          "haven mirror 1\r\n"
#define MAC_SIZE             32
#define KEY_SIZE             32
#define SERVER_HELLO_SIZE    (KEY_SIZE + MAC_SIZE)
#define FRAME_SIZE_MAX       65536 /* maximum bytes of messages in one frame */
#define COMPRESSED_FRAME_MAX (1 + FRAME_SIZE_MAX + FRAME_SIZE_MAX / 128 + 64)
#define ENCRYPTED_FRAME_MAX  (COMPRESSED_FRAME_MAX + crypto_secretstream_xchacha20poly1305_ABYTES)
#define COMPRESS_THRESHOLD   256 /* frames up to this size are not worth compressing */
/* number of frames for which compression is skipped after a large frame did not compress */
#define COMPRESS_SKIP_FRAMES 15
/* after an idle period, the sender may run ahead of the rate limit by at most this many microseconds */
#define RATE_BURST_US 100000

#define LENGTH_FIELD_SIZE  4 /* size of the length field before each frame */
#define LARGE_FRAME_FLAG   0x80000000U
#define LARGE_HEADER_SIZE  2
#define LARGE_FRAME_MAX    (LENGTH_FIELD_SIZE + LARGE_HEADER_SIZE + CHANNEL_LARGE_MESSAGE_MAX + GCM_TAG_SIZE)
#define SPEED_SAMPLE_BYTES (1 << 20) /* number of bytes over which the speed is measured */
/* a connection counts as fast if sending SPEED_SAMPLE_BYTES takes less than this many microseconds */
#define FAST_CONNECTION_SAMPLE_MAX_US 500000

static_assert(CHANNEL_HELLO_SIZE == 16 + 4 + KEY_SIZE + MAC_SIZE + 16, "what it is made of");
static_assert(crypto_kx_PUBLICKEYBYTES == KEY_SIZE && crypto_kx_SESSIONKEYBYTES == KEY_SIZE, "X25519's keys");

struct large_buffers {
        uint8_t plain[LARGE_FRAME_MAX], compressed[LARGE_FRAME_MAX];
};

struct channel {
        int fd, error;
        const _Atomic uint64_t *rate; /* NULL means no limit */
        int64_t next_send_us;         /* when the next frame may be sent, in microseconds */
        /* number of upcoming frames that are sent uncompressed, because a recent frame (video, for example)
         * did not compress */
        unsigned skip_compression;
        crypto_secretstream_xchacha20poly1305_state out, in;
        uint64_t frames_out, frames_in; /* counts of the frames sent and received, excluding large frames */
        struct gcm large_out, large_in;
        struct large_buffers *large_send, *large_receive; /* NULL until they are needed */
        size_t sample_bytes;
        int64_t sample_began; /* start of the current speed measurement, in microseconds */
        bool fast;
        struct writer writer;   /* writes the frame that is being assembled */
        uint8_t *message_start; /* start of the message that is being written */
        struct reader reader;   /* reads the frame that was received last */
        uint8_t send_frame[FRAME_SIZE_MAX], received_frame[FRAME_SIZE_MAX], compressed[COMPRESSED_FRAME_MAX],
                encrypted[LENGTH_FIELD_SIZE + ENCRYPTED_FRAME_MAX];
};

/* --- Socket I/O --- */

static int set_error(struct channel *w, int error)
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

static void compute_handshake_mac(const uint8_t secret[static CHANNEL_SECRET_SIZE], char side, const void *a,
                                  size_t an, const void *b, size_t bn, uint8_t proof[static MAC_SIZE])
{
        crypto_generichash_state state;

        crypto_generichash_init(&state, secret, CHANNEL_SECRET_SIZE, MAC_SIZE);
        crypto_generichash_update(&state, (const uint8_t *)&side, 1);
        crypto_generichash_update(&state, a, an);
        crypto_generichash_update(&state, b, bn);
        crypto_generichash_final(&state, proof, MAC_SIZE);
        sodium_memzero(&state, sizeof(state));
}

/* Mixes the shared key into a session key. */
static void mix_secret_into_key(const uint8_t secret[static CHANNEL_SECRET_SIZE],
                                uint8_t key[static KEY_SIZE])
{
        uint8_t mixed[KEY_SIZE];

        crypto_generichash(mixed, KEY_SIZE, key, KEY_SIZE, secret, CHANNEL_SECRET_SIZE);
        memcpy(key, mixed, KEY_SIZE);
        sodium_memzero(mixed, KEY_SIZE);
}

uint32_t channel_hello_mirror_id(const uint8_t hello[static CHANNEL_HELLO_SIZE])
{
        uint32_t to;

        memcpy(&to, hello + 16, 4);
        return ntohl(to);
}

static void set_handshake_options(int fd)
{
        int one = 1;

        (void)socket_set_timeout(fd, span_s(CHANNEL_TIMEOUT_S));
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
}

static struct channel *new_channel(int fd)
{
        struct channel *w = calloc(1, sizeof(*w));

        if (!w) {
                close(fd);
                errno = ENOMEM;
                return nullptr;
        }
        w->fd = fd;
        set_handshake_options(fd);
        writer_init(&w->writer, w->send_frame, FRAME_SIZE_MAX);
        return w;
}

static struct channel *abort_handshake(struct channel *w, int error)
{
        channel_close(w);
        errno = -error;
        return nullptr;
}

/* Replaces the handshake's timeouts with TCP keepalives, so that only a failure of the peer's machine ends a
 * wait. */
static void enable_keepalive(int fd)
{
        int one = 1, idle = CHANNEL_TIMEOUT_S / 2, each = 1, count = CHANNEL_TIMEOUT_S / 2,
            ms = CHANNEL_TIMEOUT_S * 1000;

        (void)socket_set_timeout(fd, SPAN_ZERO);
        setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof(one));
        setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
        setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &each, sizeof(each));
        setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof(count));
        setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof(ms));
}

/* Exchanges the headers that begin the encrypted stream in each direction. */
static int exchange_stream_headers(struct channel *w, uint8_t send_key[static KEY_SIZE],
                                   uint8_t receive_key[static KEY_SIZE])
{
        uint8_t header[crypto_secretstream_xchacha20poly1305_HEADERBYTES];

        crypto_secretstream_xchacha20poly1305_init_push(&w->out, header, send_key);
        int error = send_all(w->fd, header, sizeof(header));
        error = error ? error : receive_all(w->fd, header, sizeof(header));
        if (!error && crypto_secretstream_xchacha20poly1305_init_pull(&w->in, header, receive_key) != 0)
                error = -EACCES;
        gcm_init(&w->large_out, send_key);
        gcm_init(&w->large_in, receive_key);
        enable_keepalive(w->fd);
        sodium_memzero(send_key, KEY_SIZE);
        sodium_memzero(receive_key, KEY_SIZE);
        return error;
}

/* Starts the encrypted streams after the peer has been authenticated, or closes the connection if `error` is
 * set. */
static struct channel *finish_handshake(struct channel *w, const uint8_t secret[static CHANNEL_SECRET_SIZE],
                                        uint8_t in[static KEY_SIZE], uint8_t out[static KEY_SIZE], int error)
{
        if (error)
                return abort_handshake(w, error);
        mix_secret_into_key(secret, in);
        mix_secret_into_key(secret, out);
        error = exchange_stream_headers(w, out, in);
        return error ? abort_handshake(w, error) : w;
}

struct channel *channel_client_handshake(int fd, const uint8_t secret[static CHANNEL_SECRET_SIZE],
                                         uint32_t to)
{
        uint8_t hello[CHANNEL_HELLO_SIZE] = HELLO_MAGIC, own[KEY_SIZE], answer[SERVER_HELLO_SIZE],
                proof[MAC_SIZE], in[KEY_SIZE], out[KEY_SIZE];
        struct channel *w = new_channel(fd);

        if (!w)
                return nullptr;
        to = htonl(to);
        memcpy(hello + 16, &to, 4);
        crypto_kx_keypair(hello + 20, own);
        randombytes_buf(hello + 20 + KEY_SIZE, 16);
        compute_handshake_mac(secret, 'C', hello, CHANNEL_HELLO_SIZE - MAC_SIZE, "", 0,
                              hello + CHANNEL_HELLO_SIZE - MAC_SIZE);
        int error = send_all(fd, hello, sizeof(hello));
        error = error ? error : receive_all(fd, answer, sizeof(answer));
        compute_handshake_mac(secret, 'S', hello, sizeof(hello), answer, KEY_SIZE, proof);
        if (!error && sodium_memcmp(proof, answer + KEY_SIZE, MAC_SIZE) != 0)
                error = -EACCES;
        if (!error && crypto_kx_client_session_keys(in, out, hello + 20, own, answer) != 0)
                error = -EACCES;
        sodium_memzero(own, sizeof(own));
        return finish_handshake(w, secret, in, out, error);
}

/* Returns the index of the key that authenticates `hello`, or `count` if none does. */
static size_t find_secret(const uint8_t hello[static CHANNEL_HELLO_SIZE], const struct channel_secret *known,
                          size_t count)
{
        uint8_t proof[MAC_SIZE];

        for (size_t i = 0; i < count && memcmp(hello, HELLO_MAGIC, 16) == 0; i++) {
                compute_handshake_mac(known[i].bytes, 'C', hello, CHANNEL_HELLO_SIZE - MAC_SIZE, "", 0,
                                      proof);
                if (sodium_memcmp(proof, hello + CHANNEL_HELLO_SIZE - MAC_SIZE, MAC_SIZE) == 0)
                        return i;
        }
        return count;
}

struct channel *channel_server_handshake(int fd, const struct channel_secret *known, size_t count,
                                         size_t *ret_which)
{
        uint8_t hello[CHANNEL_HELLO_SIZE] = {0}, own[KEY_SIZE], answer[SERVER_HELLO_SIZE], in[KEY_SIZE],
                out[KEY_SIZE];

        set_handshake_options(fd);
        int error = receive_all(fd, hello, sizeof(hello));
        size_t which = error ? count : find_secret(hello, known, count);
        if (!error && which == count)
                error = -EACCES;
        if (error) { /* No memory is allocated for an unauthenticated peer. */
                close(fd);
                errno = -error;
                return nullptr;
        }
        const uint8_t *secret = known[which].bytes;
        struct channel *w = new_channel(fd);
        if (!w)
                return nullptr;
        *ret_which = which;
        crypto_kx_keypair(answer, own);
        compute_handshake_mac(secret, 'S', hello, sizeof(hello), answer, KEY_SIZE, answer + KEY_SIZE);
        error = send_all(fd, answer, sizeof(answer));
        if (!error && crypto_kx_server_session_keys(in, out, answer, own, hello + 20) != 0)
                error = -EACCES;
        sodium_memzero(own, sizeof(own));
        return finish_handshake(w, secret, in, out, error);
}

static void free_large_buffers(struct large_buffers *l)
{
        if (l)
                sodium_memzero(l, sizeof(*l));
        free(l);
}

void channel_close(struct channel *w)
{
        if (!w)
                return;
        close(w->fd);
        gcm_destroy(&w->large_out);
        gcm_destroy(&w->large_in);
        free_large_buffers(w->large_send);
        free_large_buffers(w->large_receive);
        sodium_memzero(w, sizeof(*w));
        free(w);
}

void channel_interrupt(struct channel *w)
{
        shutdown(w->fd, SHUT_RDWR);
}

/* --- Frames --- */

/* Returns the compressed size, or 0 if compression does not help. */
static size_t try_compress(struct channel *w, uint8_t *to, size_t capacity, const uint8_t *bytes, size_t n)
{
        if (w->skip_compression > 0) {
                w->skip_compression--;
        } else if (n > COMPRESS_THRESHOLD) {
                size_t packed = ZSTD_compress(to, capacity, bytes, n, 1);
                if (!ZSTD_isError(packed) && packed < n - n / 8)
                        return packed;
                w->skip_compression = n > FRAME_SIZE_MAX / 4 ? COMPRESS_SKIP_FRAMES : 0;
        }
        return 0;
}

/* Copies the frame to `w->compressed`, compressed if that helps. The first byte says whether it is
 * compressed. */
static size_t compress_frame(struct channel *w, size_t n)
{
        size_t packed = try_compress(w, w->compressed + 1, COMPRESSED_FRAME_MAX - 1, w->send_frame, n);

        w->compressed[0] = packed > 0;
        if (packed == 0)
                memcpy(w->compressed + 1, w->send_frame, n);
        return 1 + (packed > 0 ? packed : n);
}

void channel_set_rate_limit(struct channel *w, const _Atomic uint64_t *rate)
{
        w->rate = rate;
}

/* Waits until the rate limit allows `n` more bytes, or until the connection ends. */
static void wait_for_rate_limit(struct channel *w, size_t n)
{
        uint64_t rate = w->rate ? *w->rate : 0;
        struct pollfd end = {.fd = w->fd};
        int64_t now = clock_now_us(CLOCK_MONOTONIC);

        if (rate == 0)
                return;
        if (w->next_send_us < now - RATE_BURST_US)
                w->next_send_us = now - RATE_BURST_US;
        for (; w->next_send_us > now && poll(&end, 1, (int)((w->next_send_us - now + 999) / 1000)) == 0;
             now = clock_now_us(CLOCK_MONOTONIC))
                ;
        w->next_send_us += (int64_t)(1000000ULL * n / rate);
}

/* The sample can be older than the rate limit. A large frame would then hold up all other changes for seconds. */
bool channel_is_fast(const struct channel *w)
{
        uint64_t rate = w->rate ? *w->rate : 0;

        return w->fast &&
               (rate == 0 || 1000000ULL * SPEED_SAMPLE_BYTES / rate < FAST_CONNECTION_SAMPLE_MAX_US);
}

static void measure_speed(struct channel *w, size_t n)
{
        w->sample_bytes += n;
        if (w->sample_bytes < SPEED_SAMPLE_BYTES)
                return;
        int64_t now = clock_now_us(CLOCK_MONOTONIC);
        w->fast = now - w->sample_began < FAST_CONNECTION_SAMPLE_MAX_US;
        w->sample_began = now;
        w->sample_bytes = 0;
}

/* Sends a frame. `frame` has room for the length field, followed by `n` bytes of data. */
static int send_frame(struct channel *w, uint8_t *frame, size_t n, uint32_t flags)
{
        uint32_t length = htonl((uint32_t)n | flags);

        memcpy(frame, &length, LENGTH_FIELD_SIZE);
        wait_for_rate_limit(w, n);
        int error = send_all(w->fd, frame, LENGTH_FIELD_SIZE + n);
        measure_speed(w, n);
        return error ? set_error(w, error) : 0;
}

/* Builds the associated (authenticated) data of an ordinary frame, which is the number of large frames so
 * far. Returns its size. The size is 0 until the first large frame, for compatibility with releases that have
 * no large frames. */
static size_t build_associated_data(const struct gcm *g, uint8_t ret_bytes[static 8])
{
        struct writer to;

        writer_init(&to, ret_bytes, 8);
        writer_put_u64(&to, g->frames);
        return g->frames > 0 ? 8 : 0;
}

int channel_flush(struct channel *w)
{
        size_t n = (size_t)(w->writer.at - w->send_frame);
        unsigned long long sealed;
        uint8_t count[8];

        assert(!w->message_start && !w->writer.failed);
        if (w->error || n == 0)
                return w->error;
        n = compress_frame(w, n);
        size_t counted = build_associated_data(&w->large_out, count);
        crypto_secretstream_xchacha20poly1305_push(&w->out, w->encrypted + LENGTH_FIELD_SIZE, &sealed,
                                                   w->compressed, n, count, counted, 0);
        w->frames_out++;
        writer_init(&w->writer, w->send_frame, FRAME_SIZE_MAX);
        return send_frame(w, w->encrypted, (size_t)sealed, 0);
}

static int receive_normal_frame(struct channel *w, uint32_t length)
{
        uint8_t tag, count[8];
        size_t counted = build_associated_data(&w->large_in, count);
        unsigned long long n = 0;

        if (length > ENCRYPTED_FRAME_MAX || length <= crypto_secretstream_xchacha20poly1305_ABYTES)
                return -EBADMSG;
        int error = receive_all(w->fd, w->encrypted, length);
        if (error)
                return error;
        if (crypto_secretstream_xchacha20poly1305_pull(&w->in, w->compressed, &n, &tag, w->encrypted, length,
                                                       count, counted) != 0 ||
            n < 1 || (w->compressed[0] != 1 && n - 1 > FRAME_SIZE_MAX))
                return -EBADMSG;
        w->frames_in++;
        size_t size = (size_t)n - 1;
        if (w->compressed[0] == 1)
                size = ZSTD_decompress(w->received_frame, FRAME_SIZE_MAX, w->compressed + 1, (size_t)n - 1);
        else
                memcpy(w->received_frame, w->compressed + 1, size);
        if (w->compressed[0] == 1 && ZSTD_isError(size))
                return -EBADMSG;
        reader_init(&w->reader, w->received_frame, size);
        return 0;
}

/* --- Large frames: a compression flag, the message's tag, and the content --- */

static bool ensure_large_buffers(struct large_buffers **buffers)
{
        if (!*buffers)
                *buffers = malloc(sizeof(**buffers));
        return *buffers != nullptr;
}

uint8_t *channel_get_large_message_buffer(struct channel *w)
{
        return ensure_large_buffers(&w->large_send)
                       ? w->large_send->plain + LENGTH_FIELD_SIZE + LARGE_HEADER_SIZE
                       : nullptr;
}

int channel_send_large_message(struct channel *w, uint8_t tag, size_t n)
{
        struct large_buffers *l = w->large_send;
        size_t content = LENGTH_FIELD_SIZE + LARGE_HEADER_SIZE;

        assert(l && n <= CHANNEL_LARGE_MESSAGE_MAX);
        if (channel_flush(w))
                return w->error;
        size_t packed =
                try_compress(w, l->compressed + content, CHANNEL_LARGE_MESSAGE_MAX, l->plain + content, n);
        uint8_t *frame = packed > 0 ? l->compressed : l->plain;
        frame[LENGTH_FIELD_SIZE] = packed > 0;
        frame[LENGTH_FIELD_SIZE + 1] = tag;
        n = LARGE_HEADER_SIZE + (packed > 0 ? packed : n);
        int error = gcm_encrypt(&w->large_out, frame + LENGTH_FIELD_SIZE, n, w->frames_out);
        return error ? set_error(w, error) : send_frame(w, frame, n + GCM_TAG_SIZE, LARGE_FRAME_FLAG);
}

static int receive_large_frame(struct channel *w, uint32_t length, uint8_t *ret_tag,
                               struct reader *ret_message)
{
        if (length < LARGE_HEADER_SIZE + GCM_TAG_SIZE ||
            length > LARGE_HEADER_SIZE + CHANNEL_LARGE_MESSAGE_MAX + GCM_TAG_SIZE)
                return -EBADMSG;
        if (!ensure_large_buffers(&w->large_receive))
                return -ENOMEM;
        uint8_t *frame = w->large_receive->compressed, *content = frame + LARGE_HEADER_SIZE;
        size_t n = length - LARGE_HEADER_SIZE - GCM_TAG_SIZE;
        int error = receive_all(w->fd, frame, length);
        error = error ? error : gcm_decrypt(&w->large_in, frame, length - GCM_TAG_SIZE, w->frames_in);
        if (error)
                return error;
        if (frame[0] == 1) {
                n = ZSTD_decompress(w->large_receive->plain, CHANNEL_LARGE_MESSAGE_MAX, content, n);
                content = w->large_receive->plain;
        }
        if (frame[0] > 1 || ZSTD_isError(n))
                return -EBADMSG;
        *ret_tag = frame[1];
        reader_init(ret_message, content, n);
        return 0;
}

/* --- Messages --- */

struct writer *channel_begin_message(struct channel *w, uint8_t tag, size_t size)
{
        assert(!w->message_start && size <= CHANNEL_MESSAGE_MAX);
        if ((size_t)(w->writer.end - w->writer.at) < size + 8)
                (void)channel_flush(w);
        if (w->error)
                writer_init(&w->writer, w->send_frame, FRAME_SIZE_MAX);
        w->message_start = writer_begin_field(&w->writer, tag);
        return &w->writer;
}

void channel_end_message(struct channel *w)
{
        writer_end_part(&w->writer, w->message_start);
        w->message_start = nullptr;
}

int channel_next_message(struct channel *w, uint8_t *ret_tag, struct reader *ret_message)
{
        while (!w->error && reader_remaining(&w->reader) == 0) {
                uint32_t length = 0;
                int error = receive_all(w->fd, &length, LENGTH_FIELD_SIZE);

                length = ntohl(length);
                if (!error)
                        error = length & LARGE_FRAME_FLAG ? receive_large_frame(w, length & ~LARGE_FRAME_FLAG,
                                                                                ret_tag, ret_message)
                                                          : receive_normal_frame(w, length);
                if (error)
                        return set_error(w, error);
                if (length & LARGE_FRAME_FLAG)
                        return 0;
        }
        if (w->error)
                return w->error;
        *ret_tag = reader_get_u8(&w->reader);
        reader_get_part(&w->reader, ret_message);
        return w->reader.failed ? set_error(w, -EBADMSG) : 0;
}

bool channel_wait_readable(struct channel *w, int ms)
{
        struct pollfd p = {.fd = w->fd, .events = POLLIN};

        return w->error || reader_remaining(&w->reader) > 0 || poll(&p, 1, ms) > 0;
}
