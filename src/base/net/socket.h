/* Opens connected and listening sockets. The functions return a close-on-exec descriptor or a negative errno.
 * `type` is that of socket(2), and can include SOCK_NONBLOCK. */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"

/* `timeout` limits the connection attempt and each later send and receive. SPAN_ZERO sets no limit. */
int socket_connect_unix(const char *path, int type, span timeout);

/* Opens a blocking TCP connection. `from` is the source address, or NULL to let the kernel choose one.
 * `timeout` is as above. As in connect(2), an attempt that times out fails with -EINPROGRESS. */
int socket_connect_tcp(const struct ip *from, const struct ip *to, uint16_t port, span timeout);

/* Replaces any file at `path` with a listening socket. If `mode` is 0, the umask determines the mode. */
int socket_listen_unix(const char *path, int type, mode_t mode, int backlog);

/* Opens a nonblocking TCP listener with SO_REUSEADDR. */
int socket_listen_tcp(const struct ip *ip, uint16_t port, int backlog);

/* Limits each blocking send and receive. SPAN_ZERO removes the limit. Returns 0 or a negative errno. */
[[nodiscard]] int socket_set_timeout(int fd, span timeout);
