/* Message framing between haven(8) and haven-join, and socket I/O with deadlines. Both programs use this
 * file. */
#include "tools/cli/join/ipc.h"

#include "base/bytes.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#define HEADER_SIZE 5 /* size of the message header: kind u8, length u32 */

/* Waits for `events` on `fd`. Returns 0 if the socket is ready or has an error that the next call will
 * report, and otherwise a negative errno. */
static int wait_for_socket(int fd, short events, instant until)
{
        struct pollfd p = {.fd = fd, .events = events};

        for (;;) {
                span left = span_between(instant_now(), until);
                int r = left.us <= 0 ? 0 : poll(&p, 1, (int)span_to_ms(left) + 1);
                if (r > 0)
                        return 0;
                if (r == 0 && left.us <= 0)
                        return -ETIMEDOUT;
                if (r == -1 && errno != EINTR)
                        return -errno;
        }
}

int join_read_exact(int fd, void *bytes, size_t n, instant until)
{
        for (size_t done = 0; done < n;) {
                ssize_t r = recv(fd, (uint8_t *)bytes + done, n - done, MSG_DONTWAIT);
                if (r == 0)
                        return -ENODATA;
                if (r == -1 && errno != EAGAIN && errno != EINTR)
                        return -errno;
                int error = r == -1 ? wait_for_socket(fd, POLLIN, until) : 0;
                if (error)
                        return error;
                done += r > 0 ? (size_t)r : 0;
        }
        return 0;
}

int join_write_all(int fd, const void *bytes, size_t n, instant until)
{
        for (size_t done = 0; done < n;) {
                ssize_t r = send(fd, (const uint8_t *)bytes + done, n - done, MSG_DONTWAIT | MSG_NOSIGNAL);
                if (r == -1 && errno != EAGAIN && errno != EINTR)
                        return -errno;
                int error = r == -1 ? wait_for_socket(fd, POLLOUT, until) : 0;
                if (error)
                        return error;
                done += r > 0 ? (size_t)r : 0;
        }
        return 0;
}

/* Returns a deadline 24 hours from now. Messages between haven and its own helper haven-join need no real
 * timeout, because the two processes trust each other. */
static instant distant_deadline(void)
{
        return instant_add(instant_now(), span_s(24 * 60 * 60));
}

int join_ipc_send(int fd, enum join_message_type kind, const void *bytes, size_t n)
{
        uint8_t head[HEADER_SIZE];
        struct writer w;

        writer_init(&w, head, sizeof(head));
        writer_put_u8(&w, (uint8_t)kind);
        writer_put_u32(&w, (uint32_t)n);
        int error = join_write_all(fd, head, sizeof(head), distant_deadline());
        return error ? error : join_write_all(fd, bytes, n, distant_deadline());
}

int join_ipc_send_text(int fd, enum join_message_type kind, const char *text)
{
        return join_ipc_send(fd, kind, text, strlen(text));
}

int join_ipc_receive(int fd, struct join_message *ret_message)
{
        uint8_t head[HEADER_SIZE];
        struct reader r;
        int error = join_read_exact(fd, head, sizeof(head), distant_deadline());

        if (error)
                return error;
        reader_init(&r, head, sizeof(head));
        struct join_message m = {.type = reader_get_u8(&r), .size = reader_get_u32(&r)};
        if (m.type >= JOIN_MSG_TYPE_COUNT || m.size > JOIN_MESSAGE_SIZE_MAX)
                return -EBADMSG;
        m.bytes = calloc(m.size + 1, 1);
        error = m.bytes ? join_read_exact(fd, m.bytes, m.size, distant_deadline()) : -ENOMEM;
        if (error)
                free(m.bytes);
        else
                *ret_message = m;
        return error;
}
