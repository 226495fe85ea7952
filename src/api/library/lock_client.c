/* The client side of the lock protocol in libhaven. After a restart of haven-core, the client reconnects and
 * presents the fencing token that it received with the lock, so that it keeps the lock. */
#include "api/library/lock_client.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define SOCKET_NAME "locks.sock"
/* Interval between connection attempts. It is short, because a restarted haven-core is ready within tens of
 * milliseconds. */
#define RECONNECT_INTERVAL_US 100000
#define NAME_CHARACTERS       "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-"

struct lock_connection *lock_connection_new(const char *name, uint32_t grace_ms)
{
        size_t n = strlen(name);
        struct lock_connection *l =
                n > 0 && n < sizeof(l->name) - 1 && name[strspn(name, NAME_CHARACTERS)] == '\0'
                        ? calloc(1, sizeof(*l))
                        : nullptr;

        if (!l)
                return nullptr;
        snprintf(l->name, sizeof(l->name), "@%s", name);
        l->grace_ms = grace_ms;
        l->fd = -1;
        return l;
}

static void close_connection(struct lock_connection *l)
{
        if (l->fd != -1)
                close(l->fd); /* This also removes the descriptor from the epoll set. */
        l->fd = -1;
        l->used = 0;
}

void lock_connection_free(struct lock_connection *l)
{
        close_connection(l);
        free(l);
}

/* Extracts the string member `key` from a line, and returns false if it is missing. Handles only the JSON
 * that havend writes. */
static bool get_json_string(const char *line, const char *key, char *text, size_t size)
{
        char quoted[24];
        size_t n = 0;

        snprintf(quoted, sizeof(quoted), "\"%s\":\"", key);
        const char *at = strstr(line, quoted);
        if (!at)
                return false;
        for (at += strlen(quoted); *at && *at != '"' && n + 1 < size; at++) {
                at += *at == '\\' && at[1];
                text[n++] = *at;
        }
        text[n] = '\0';
        return true;
}

static void handle_message(struct lock_connection *l, const char *line)
{
        char state[16] = "", token[24] = "";

        if (get_json_string(line, "error", l->text, sizeof(l->text))) {
                l->lost = l->token != 0;
                l->refused = !l->lost;
                return;
        }
        get_json_string(line, "state", state, sizeof(state));
        if (strcmp(state, "waiting") == 0)
                get_json_string(line, "node", l->node, sizeof(l->node));
        if (strcmp(state, "held") == 0 && get_json_string(line, "token", token, sizeof(token)))
                l->token = strtoull(token, nullptr, 10);
}

/* Reads and processes all pending lines. Returns false if the connection has ended. */
static bool read_messages(struct lock_connection *l)
{
        for (;;) {
                ssize_t n = read(l->fd, l->line + l->used, sizeof(l->line) - 1 - l->used);
                if (n <= 0)
                        return n == -1 && (errno == EAGAIN || errno == EINTR);
                l->used += (size_t)n;
                l->line[l->used] = '\0';
                for (char *end; (end = strchr(l->line, '\n')) != nullptr;) {
                        *end = '\0';
                        handle_message(l, l->line);
                        l->used -= (size_t)(end + 1 - l->line);
                        memmove(l->line, end + 1, l->used + 1);
                }
                if (l->used == sizeof(l->line) - 1)
                        return false; /* havend never sends such a long line. */
        }
}

static bool send_lock_request(const struct lock_connection *l)
{
        char text[128], token[40] = "";

        if (l->token)
                snprintf(token, sizeof(token), ", \"token\": \"%llu\"", (unsigned long long)l->token);
        int n = snprintf(text, sizeof(text), "{\"lock\": \"%s\", \"grace\": %u%s}\n", l->name + 1,
                         l->grace_ms, token);
        return send(l->fd, text, (size_t)n, MSG_NOSIGNAL) == n;
}

static void connect_and_request(struct lock_connection *l, const char *directory, int epoll)
{
        struct epoll_event readable = {.events = EPOLLIN};
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        int n = snprintf(address.sun_path, sizeof(address.sun_path), "%s/" SOCKET_NAME, directory);

        l->fd = n < (int)sizeof(address.sun_path)
                        ? socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)
                        : -1;
        if (l->fd == -1)
                return;
        if (connect(l->fd, (struct sockaddr *)&address, sizeof(address)) == -1 ||
            epoll_ctl(epoll, EPOLL_CTL_ADD, l->fd, &readable) == -1 || !send_lock_request(l))
                close_connection(l);
}

void lock_connection_poll(struct lock_connection *l, const char *directory, int epoll, int64_t now_us)
{
        if (l->lost || l->refused) {
                close_connection(l);
                return;
        }
        if (l->fd == -1 && now_us >= l->retry_us) {
                connect_and_request(l, directory, epoll);
                l->retry_us = now_us + RECONNECT_INTERVAL_US;
        }
        if (l->fd != -1 && !read_messages(l)) {
                close_connection(l);
                l->node[0] = '\0';
        }
}
