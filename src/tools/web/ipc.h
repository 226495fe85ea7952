/* Non-blocking, line-based connections from haven-web to havend's socket view.sock. A single epoll descriptor
 * reports when any of them has data to read. */
#pragma once

#include <stddef.h>

/* Maximum size of a response line. A load-balancing table with 10,000 real servers takes 4 MiB. */
#define WEB_IPC_LINE_MAX (8 * 1024 * 1024)

struct web_ipc_connection {
        int fd; /* -1 if closed */
        /* Called for each line, with its newline replaced by a NUL. May close the connection. */
        void (*on_line)(void *user, char *line, size_t n);
        /* Called when the connection has ended or failed. The socket is already closed. */
        void (*on_close)(void *user);
        void *user;
        char *buffer; /* buffer for incomplete lines */
        size_t used, capacity;
};

/* Reads the available data on all connections in the epoll set `epoll_fd`, and calls their callbacks. */
void web_ipc_dispatch(int epoll_fd);

/* Connects to havend and sends `request`, which consists of complete lines. `connection` must not be open
 * yet, and its callbacks must be set. Returns 0 or a negative errno. */
[[nodiscard]] int web_ipc_open(struct web_ipc_connection *connection, int epoll_fd, const char *run_dir,
                               const char *request);
/* Like web_ipc_open(), but uses a socket that is already connected. Takes ownership of `fd`. */
int web_ipc_attach_fd(struct web_ipc_connection *connection, int epoll_fd, int fd);
/* Closes the connection, and frees its buffer. Does nothing if the connection is already closed. */
void web_ipc_close(struct web_ipc_connection *connection);
