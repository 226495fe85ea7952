/* Reads the responses of havend for haven-web without blocking, and splits them into lines. */
#include "tools/web/ipc.h"

#include "base/cleanup.h"
#include "base/net/socket.h"
#include "base/path.h"
#include "state/paths.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define INITIAL_BUFFER_SIZE 4096
#define EPOLL_BATCH_SIZE    16

int web_ipc_attach_fd(struct web_ipc_connection *connection, int epoll_fd, int fd)
{
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = connection};

        connection->fd = fd;
        if (epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0)
                return 0;
        int error = -errno;
        web_ipc_close(connection);
        return error;
}

int web_ipc_open(struct web_ipc_connection *connection, int epoll_fd, const char *run_dir,
                 const char *request)
{
        auto_close int fd = socket_connect_unix(PATH_FORMAT("%s/" PATH_VIEW_SOCKET, run_dir),
                                                SOCK_STREAM | SOCK_NONBLOCK, SPAN_ZERO);
        size_t n = strlen(request);

        if (fd < 0)
                return fd;
        if (send(fd, request, n, MSG_NOSIGNAL) != (ssize_t)n)
                return -EPIPE;
        return web_ipc_attach_fd(connection, epoll_fd, take_fd(&fd));
}

void web_ipc_close(struct web_ipc_connection *connection)
{
        cleanup_close(&connection->fd);
        free(connection->buffer);
        connection->buffer = nullptr;
        connection->used = connection->capacity = 0;
}

/* Enlarges the buffer if it is full. Returns false if it cannot grow any further. */
static bool grow_buffer(struct web_ipc_connection *connection)
{
        size_t capacity = connection->capacity ? 2 * connection->capacity : INITIAL_BUFFER_SIZE;

        if (connection->used < connection->capacity)
                return true;
        char *text = capacity <= WEB_IPC_LINE_MAX ? realloc(connection->buffer, capacity) : nullptr;
        if (!text)
                return false;
        connection->buffer = text;
        connection->capacity = capacity;
        return true;
}

/* Passes each complete line to the callback. `fresh` is the number of bytes just received. The callback may
 * close the connection, and even reopen it for another request. */
static void deliver_lines(struct web_ipc_connection *connection, size_t fresh)
{
        size_t done = 0;
        char *text = connection->buffer, *end;

        for (size_t from = connection->used - fresh;
             (end = memchr(text + from, '\n', connection->used - from)); from = done) {
                int fd = connection->fd;
                *end = '\0';
                size_t begin = done;
                done = (size_t)(end - text) + 1;
                connection->on_line(connection->user, text + begin, done - begin - 1);
                if (connection->fd != fd || connection->buffer != text)
                        return;
        }
        connection->used -= done;
        memmove(connection->buffer, connection->buffer + done, connection->used);
}

static void read_available_data(struct web_ipc_connection *connection)
{
        ssize_t n = grow_buffer(connection) ? recv(connection->fd, connection->buffer + connection->used,
                                                   connection->capacity - connection->used, 0)
                                            : 0;

        if (n > 0) {
                connection->used += (size_t)n;
                deliver_lines(connection, (size_t)n);
        } else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
                web_ipc_close(connection);
                connection->on_close(connection->user);
        }
}

void web_ipc_dispatch(int epoll_fd)
{
        struct epoll_event event[EPOLL_BATCH_SIZE];
        int n = epoll_wait(epoll_fd, event, EPOLL_BATCH_SIZE, 0);

        for (int i = 0; i < n; i++) {
                struct web_ipc_connection *connection = event[i].data.ptr;
                if (connection->fd != -1) /* An earlier callback may have closed this connection. */
                        read_available_data(connection);
        }
}
