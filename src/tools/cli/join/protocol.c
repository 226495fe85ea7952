/* Framing of the encrypted messages that two haven-join processes exchange. */
#include "tools/cli/join/protocol.h"

#include "base/bytes.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define LENGTH_PREFIX_SIZE 4

/* Encrypts and sends a message. The packet consists of a u32 length, followed by the ciphertext of a u8
 * message type and the payload. */
int join_send_encrypted(int fd, struct join_keys *keys, const struct join_message *m, instant until)
{
        size_t n = 1 + m->size;
        uint8_t *plain = malloc(n), *packet = malloc(LENGTH_PREFIX_SIZE + n + JOIN_AUTH_TAG_SIZE);
        struct writer w;
        int error = -ENOMEM;

        if (plain && packet) {
                plain[0] = (uint8_t)m->type;
                memcpy(plain + 1, m->bytes, m->size);
                writer_init(&w, packet, LENGTH_PREFIX_SIZE);
                writer_put_u32(&w, (uint32_t)(n + JOIN_AUTH_TAG_SIZE));
                join_encrypt(keys, plain, n, packet + LENGTH_PREFIX_SIZE);
                error = join_write_all(fd, packet, LENGTH_PREFIX_SIZE + n + JOIN_AUTH_TAG_SIZE, until);
        }
        free(plain);
        free(packet);
        return error;
}

int join_receive_encrypted(int fd, struct join_keys *keys, size_t max_size, instant until,
                           struct join_message *ret_message)
{
        uint8_t length[LENGTH_PREFIX_SIZE];
        struct reader r;
        int error = join_read_exact(fd, length, LENGTH_PREFIX_SIZE, until);

        if (error)
                return error;
        reader_init(&r, length, LENGTH_PREFIX_SIZE);
        size_t n = reader_get_u32(&r);
        if (n < 1 + JOIN_AUTH_TAG_SIZE || n > max_size + 1 + JOIN_AUTH_TAG_SIZE)
                return -EBADMSG;
        uint8_t *bytes = malloc(n);
        error = bytes ? join_read_exact(fd, bytes, n, until) : -ENOMEM;
        if (!error && (!join_decrypt(keys, bytes, n) || bytes[0] >= JOIN_MSG_TYPE_COUNT))
                error = -EBADMSG;
        if (error) {
                free(bytes);
                return error;
        }
        *ret_message =
                (struct join_message){.type = bytes[0], .size = n - 1 - JOIN_AUTH_TAG_SIZE, .bytes = bytes};
        memmove(bytes, bytes + 1, ret_message->size);
        bytes[ret_message->size] = '\0'; /* There is room for the NUL where the authentication tag was. */
        return 0;
}
