/* Implements the blocking client side of havend's control socket: sends requests, and splits the input into
 * JSON lines. */
#include "state/connection.h"

#include "base/cleanup.h"
#include "base/io.h"
#include "base/path.h"
#include "state/daemon_status.h"
#include "state/paths.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#define INPUT_BUFFER_INITIAL_SIZE 65536
/* Maximum size of the input buffer, and thus of a response line. The largest possible status is several times
 * smaller. */
#define INPUT_BUFFER_SIZE_MAX (16 * 1024 * 1024)

int connection_open(struct control_connection *ret_connection, const char *path, span timeout)
{
        auto_close int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        int error = fd == -1 ? errno : havend_connect(fd, path, timeout);
        const char *slash = strrchr(path, '/');
        const char *view = PATH_FORMAT("%.*s%s", slash ? (int)(slash - path) + 1 : 0, path, PATH_VIEW_SOCKET);

        if (error == EACCES && havend_connect(fd, view, timeout) == 0)
                error = 0;
        *ret_connection = (struct control_connection){.fd = error ? -1 : take_fd(&fd)};
        return error;
}

void connection_close(struct control_connection *c)
{
        cleanup_close(&c->fd);
        free(c->input);
        *c = (struct control_connection){.fd = -1};
}

void connection_set_timeout(struct control_connection *c, int seconds)
{
        struct timeval tv = {.tv_sec = seconds};

        int r = setsockopt(c->fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv));
        assert(r == 0);
}

int connection_send(struct control_connection *c, json_t *request)
{
        auto_free char *text = json_dumps(request, JSON_COMPACT);

        assert(text);
        json_decref(request);
        size_t n = strlen(text);
        text[n++] = '\n'; /* The newline replaces the terminating NUL, because the text is sent by length. */
        return io_send_all(c->fd, text, n);
}

int connection_read_into_buffer(struct control_connection *c)
{
        if (c->used == c->capacity) {
                if (c->capacity == INPUT_BUFFER_SIZE_MAX)
                        return -EMSGSIZE;
                c->capacity = c->capacity ? c->capacity * 2 : INPUT_BUFFER_INITIAL_SIZE;
                c->input = realloc(c->input, c->capacity);
                assert(c->input);
        }
        ssize_t r = recv(c->fd, c->input + c->used, c->capacity - c->used, 0);
        if (r == -1)
                return -errno;
        c->used += (size_t)r;
        return r == 0 ? -ENODATA : 0;
}

json_t *connection_next_line(struct control_connection *c, bool *ret_bad)
{
        const char *newline = c->used ? memchr(c->input, '\n', c->used) : nullptr;
        json_t *json;

        *ret_bad = false;
        if (!newline)
                return nullptr;
        size_t n = (size_t)(newline - c->input);
        json = json_loadb(c->input, n, 0, nullptr);
        c->used -= n + 1;
        memmove(c->input, c->input + n + 1, c->used);
        *ret_bad = !json;
        return json;
}

int connection_receive(struct control_connection *c, json_t **ret_line)
{
        bool bad;

        while (!(*ret_line = connection_next_line(c, &bad))) {
                int error = bad ? -EBADMSG : connection_read_into_buffer(c);
                if (error)
                        return error;
        }
        return 0;
}

json_t *connection_request(struct control_connection *c, json_t *request, int timeout_s)
{
        json_t *response = nullptr;

        connection_set_timeout(c, timeout_s);
        if (connection_send(c, request) == 0)
                connection_receive(c, &response);
        return response;
}
