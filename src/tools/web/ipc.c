/* Reads the responses of havend for haven-web without blocking, and splits them into lines. */
#include "tools/web/ipc.h"

#include "state/paths.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define ROOM_FIRST 4096
#define AT_ONCE    16

int wires_new(void)
{
        return epoll_create1(EPOLL_CLOEXEC);
}

static int talk(int fd, const char *run_dir, const char *request)
{
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        size_t n = strlen(request);
        int used = snprintf(address.sun_path, sizeof(address.sun_path), "%s/" PATH_VIEW, run_dir);

        if (used >= (int)sizeof(address.sun_path))
                return -ENAMETOOLONG;
        if (connect(fd, (struct sockaddr *)&address, sizeof(address)) == -1)
                return -errno;
        return send(fd, request, n, MSG_NOSIGNAL) == (ssize_t)n ? 0 : -EPIPE;
}

int wire_take(struct wire *w, int wires, int fd)
{
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = w};

        w->fd = fd;
        if (epoll_ctl(wires, EPOLL_CTL_ADD, fd, &event) == 0)
                return 0;
        int error = -errno;
        wire_close(w);
        return error;
}

int wire_open(struct wire *w, int wires, const char *run_dir, const char *request)
{
        int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

        if (fd == -1)
                return -errno;
        int error = talk(fd, run_dir, request);
        if (!error)
                return wire_take(w, wires, fd);
        close(fd);
        return error;
}

void wire_close(struct wire *w)
{
        if (w->fd != -1)
                close(w->fd);
        w->fd = -1;
        free(w->text);
        w->text = NULL;
        w->used = w->room = 0;
}

/* Enlarges the buffer if it is full. Returns false if it cannot grow any further. */
static bool grow(struct wire *w)
{
        size_t room = w->room ? 2 * w->room : ROOM_FIRST;

        if (w->used < w->room)
                return true;
        char *text = room <= WIRE_LINE_MAX ? realloc(w->text, room) : NULL;
        if (!text)
                return false;
        w->text = text;
        w->room = room;
        return true;
}

/* Passes each complete line to the callback. `fresh` is the number of bytes just received. The callback may
 * close the wire, and even reopen it for another request. */
static void deliver(struct wire *w, size_t fresh)
{
        size_t done = 0;
        char *text = w->text, *end;

        for (size_t from = w->used - fresh; (end = memchr(text + from, '\n', w->used - from)); from = done) {
                int fd = w->fd;
                *end = '\0';
                size_t begin = done;
                done = (size_t)(end - text) + 1;
                w->on_line(w->user, text + begin, done - begin - 1);
                if (w->fd != fd || w->text != text)
                        return;
        }
        w->used -= done;
        memmove(w->text, w->text + done, w->used);
}

static void read_some(struct wire *w)
{
        ssize_t n = grow(w) ? recv(w->fd, w->text + w->used, w->room - w->used, 0) : 0;

        if (n > 0) {
                w->used += (size_t)n;
                deliver(w, (size_t)n);
        } else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
                wire_close(w);
                w->on_end(w->user);
        }
}

void wires_turn(int wires)
{
        struct epoll_event event[AT_ONCE];
        int n = epoll_wait(wires, event, AT_ONCE, 0);

        for (int i = 0; i < n; i++) {
                struct wire *w = event[i].data.ptr;
                if (w->fd != -1) /* An earlier callback may have closed this wire. */
                        read_some(w);
        }
}
