/* Reads the responses of havend for haven-web without blocking, and splits them into lines. */
#include "tools/web/ipc.h"

#include "base/cleanup.h"
#include "base/net/socket.h"
#include "base/path.h"
#include "state/paths.h"

#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define INITIAL_BUFFER_SIZE 4096
#define EPOLL_BATCH_SIZE    16

int web_ipc_create_epoll(void)
{
        return epoll_create1(EPOLL_CLOEXEC);
}

int web_ipc_attach_fd(struct web_ipc_connection *w, int fds, int fd)
{
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = w};

        w->fd = fd;
        if (epoll_ctl(fds, EPOLL_CTL_ADD, fd, &event) == 0)
                return 0;
        int error = -errno;
        web_ipc_close(w);
        return error;
}

int web_ipc_open(struct web_ipc_connection *w, int fds, const char *run_dir, const char *request)
{
        auto_close int fd = socket_connect_unix(PATH_FORMAT("%s/" PATH_VIEW_SOCKET, run_dir),
                                                SOCK_STREAM | SOCK_NONBLOCK, SPAN_ZERO);
        size_t n = strlen(request);

        if (fd < 0)
                return fd;
        if (send(fd, request, n, MSG_NOSIGNAL) != (ssize_t)n)
                return -EPIPE;
        return web_ipc_attach_fd(w, fds, take_fd(&fd));
}

void web_ipc_close(struct web_ipc_connection *w)
{
        if (w->fd != -1)
                close(w->fd);
        w->fd = -1;
        free(w->buffer);
        w->buffer = NULL;
        w->used = w->capacity = 0;
}

/* Enlarges the buffer if it is full. Returns false if it cannot grow any further. */
static bool grow_buffer(struct web_ipc_connection *w)
{
        size_t capacity = w->capacity ? 2 * w->capacity : INITIAL_BUFFER_SIZE;

        if (w->used < w->capacity)
                return true;
        char *text = capacity <= WEB_IPC_LINE_MAX ? realloc(w->buffer, capacity) : NULL;
        if (!text)
                return false;
        w->buffer = text;
        w->capacity = capacity;
        return true;
}

/* Passes each complete line to the callback. `fresh` is the number of bytes just received. The callback may
 * close the connection, and even reopen it for another request. */
static void deliver_lines(struct web_ipc_connection *w, size_t fresh)
{
        size_t done = 0;
        char *text = w->buffer, *end;

        for (size_t from = w->used - fresh; (end = memchr(text + from, '\n', w->used - from)); from = done) {
                int fd = w->fd;
                *end = '\0';
                size_t begin = done;
                done = (size_t)(end - text) + 1;
                w->on_line(w->user, text + begin, done - begin - 1);
                if (w->fd != fd || w->buffer != text)
                        return;
        }
        w->used -= done;
        memmove(w->buffer, w->buffer + done, w->used);
}

static void read_available_data(struct web_ipc_connection *w)
{
        ssize_t n = grow_buffer(w) ? recv(w->fd, w->buffer + w->used, w->capacity - w->used, 0) : 0;

        if (n > 0) {
                w->used += (size_t)n;
                deliver_lines(w, (size_t)n);
        } else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
                web_ipc_close(w);
                w->on_close(w->user);
        }
}

void web_ipc_dispatch(int fds)
{
        struct epoll_event event[EPOLL_BATCH_SIZE];
        int n = epoll_wait(fds, event, EPOLL_BATCH_SIZE, 0);

        for (int i = 0; i < n; i++) {
                struct web_ipc_connection *w = event[i].data.ptr;
                if (w->fd != -1) /* An earlier callback may have closed this connection. */
                        read_available_data(w);
        }
}
