/* Framing of the encrypted messages that two haven-join processes exchange. */
#include "tools/cli/join/protocol.h"

#include "base/bytes.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define LENGTH 4

/* Sends a packet. The format is a length u32, followed by the encrypted kind u8 and message bytes. */
int join_wire_say(int fd, struct join_keys *keys, const struct join_message *m, instant until)
{
        size_t n = 1 + m->n;
        uint8_t *plain = malloc(n), *packet = malloc(LENGTH + n + JOIN_SEAL);
        struct writer w;
        int error = -ENOMEM;

        if (plain && packet) {
                plain[0] = (uint8_t)m->kind;
                memcpy(plain + 1, m->bytes, m->n);
                writer_init(&w, packet, LENGTH);
                put_u32(&w, (uint32_t)(n + JOIN_SEAL));
                join_seal(keys, plain, n, packet + LENGTH);
                error = join_write(fd, packet, LENGTH + n + JOIN_SEAL, until);
        }
        free(plain);
        free(packet);
        return error;
}

int join_wire_hear(int fd, struct join_keys *keys, size_t most, instant until,
                   struct join_message *ret_message)
{
        uint8_t length[LENGTH];
        struct reader r;
        int error = join_read(fd, length, LENGTH, until);

        if (error)
                return error;
        reader_init(&r, length, LENGTH);
        size_t n = get_u32(&r);
        if (n < 1 + JOIN_SEAL || n > most + 1 + JOIN_SEAL)
                return -EBADMSG;
        uint8_t *bytes = malloc(n);
        error = bytes ? join_read(fd, bytes, n, until) : -ENOMEM;
        if (!error && (!join_open(keys, bytes, n) || bytes[0] >= JOIN_TALKS))
                error = -EBADMSG;
        if (error) {
                free(bytes);
                return error;
        }
        *ret_message = (struct join_message){.kind = bytes[0], .n = n - 1 - JOIN_SEAL, .bytes = bytes};
        memmove(bytes, bytes + 1, ret_message->n);
        bytes[ret_message->n] = '\0'; /* There is room for the NUL where the authentication tag was. */
        return 0;
}
