/* The encrypted transport of haven-data-copy, based on libsodium's secretstream. */
#include "database/mariadb/clone/encrypted_stream.h"

#include "base/io.h"
#include "base/net/socket.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#define ENCRYPTED_CHUNK_SIZE  (STREAM_CHUNK_SIZE + crypto_secretstream_xchacha20poly1305_ABYTES)
#define ERROR_SERVER_SHUTDOWN 1053 /* MariaDB's error "server shutdown in progress". */
#define HELLO_RANDOM_BYTES    18

static void derive_key(const char *secret, const uint8_t hello[static STREAM_HELLO_SIZE],
                       uint8_t key[static crypto_secretstream_xchacha20poly1305_KEYBYTES])
{
        crypto_generichash(key, crypto_secretstream_xchacha20poly1305_KEYBYTES, hello, STREAM_HELLO_SIZE,
                           (const uint8_t *)secret, strlen(secret));
}

bool maria_stream_init_sender(struct maria_stream *s, int fd, const char *secret,
                              const uint8_t first[static STREAM_FIRST_MESSAGE_SIZE])
{
        uint8_t hello[STREAM_HELLO_SIZE], key[crypto_secretstream_xchacha20poly1305_KEYBYTES];
        uint8_t header[crypto_secretstream_xchacha20poly1305_HEADERBYTES];

        s->fd = fd;
        (void)socket_set_timeout(fd, span_s(STREAM_TIMEOUT_S));
        if (io_recv_all(fd, hello, sizeof(hello)) < 0)
                return false;
        derive_key(secret, hello, key);
        crypto_secretstream_xchacha20poly1305_init_push(&s->state, header, key);
        return io_send_all(fd, header, sizeof(header)) == 0 &&
               maria_stream_send(s, first, STREAM_FIRST_MESSAGE_SIZE, false);
}

void maria_stream_make_hello(uint8_t hello[static STREAM_HELLO_SIZE])
{
        /* The hello has the form of a MariaDB error packet. HEAD is the size of the packet header (length,
         * sequence number), and CODE that of the error marker and error code. */
        enum { HEAD = 4, CODE = 3 };
        const uint8_t head[HEAD + CODE] = {
                STREAM_HELLO_SIZE - HEAD,  0, 0, 0, 0xff, ERROR_SERVER_SHUTDOWN & 0xff,
                ERROR_SERVER_SHUTDOWN >> 8};
        uint8_t random[HELLO_RANDOM_BYTES];

        randombytes_buf(random, sizeof(random));
        memcpy(hello, head, sizeof(head));
        /* A database client that connects may display the hello as an error message, so encode the random
         * bytes as base64. With the terminating NUL, they fill the rest of the hello. */
        sodium_bin2base64((char *)hello + sizeof(head), STREAM_HELLO_SIZE - sizeof(head), random,
                          sizeof(random), sodium_base64_VARIANT_URLSAFE);
}

bool maria_stream_init_receiver(struct maria_stream *s, int fd, const char *secret,
                                const uint8_t hello[static STREAM_HELLO_SIZE],
                                uint8_t ret_first[static STREAM_FIRST_MESSAGE_SIZE])
{
        uint8_t greeting[STREAM_GREETING_SIZE], key[crypto_secretstream_xchacha20poly1305_KEYBYTES], tag = 0;
        const uint8_t *sealed = greeting + crypto_secretstream_xchacha20poly1305_HEADERBYTES + 4;
        unsigned long long n = 0;

        s->fd = fd;
        (void)socket_set_timeout(fd, span_s(STREAM_TIMEOUT_S));
        derive_key(secret, hello, key);
        return recv(fd, greeting, sizeof(greeting), MSG_DONTWAIT) == sizeof(greeting) &&
               crypto_secretstream_xchacha20poly1305_init_pull(&s->state, greeting, key) == 0 &&
               crypto_secretstream_xchacha20poly1305_pull(&s->state, ret_first, &n, &tag, sealed,
                                                          (size_t)(greeting + sizeof(greeting) - sealed),
                                                          nullptr, 0) == 0;
}

bool maria_stream_send(struct maria_stream *s, const void *bytes, size_t n, bool last)
{
        uint8_t message[4 + ENCRYPTED_CHUNK_SIZE];
        unsigned long long sealed = 0;

        crypto_secretstream_xchacha20poly1305_push(&s->state, message + 4, &sealed, bytes, n, nullptr, 0,
                                                   last ? crypto_secretstream_xchacha20poly1305_TAG_FINAL
                                                        : 0);
        for (unsigned i = 0; i < 4; i++)
                message[i] = (uint8_t)(sealed >> 8 * i);
        return io_send_all(s->fd, message, 4 + (size_t)sealed) == 0;
}

bool maria_stream_receive(struct maria_stream *s, uint8_t bytes[static STREAM_CHUNK_SIZE], size_t *ret_n,
                          bool *ret_last)
{
        uint8_t length[4], message[ENCRYPTED_CHUNK_SIZE], tag = 0;
        unsigned long long n = 0;

        if (io_recv_all(s->fd, length, sizeof(length)) < 0)
                return false;
        uint32_t sealed =
                length[0] | (uint32_t)length[1] << 8 | (uint32_t)length[2] << 16 | (uint32_t)length[3] << 24;
        errno = EBADMSG;
        if (sealed < crypto_secretstream_xchacha20poly1305_ABYTES || sealed > ENCRYPTED_CHUNK_SIZE)
                return false;
        if (io_recv_all(s->fd, message, sealed) < 0)
                return false;
        errno = EBADMSG;
        if (crypto_secretstream_xchacha20poly1305_pull(&s->state, bytes, &n, &tag, message, sealed, nullptr,
                                                       0) != 0)
                return false;
        *ret_n = (size_t)n;
        *ret_last = tag == crypto_secretstream_xchacha20poly1305_TAG_FINAL;
        return true;
}
