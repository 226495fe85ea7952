/* Opens UNIX and TCP sockets. */
#include "base/net/socket.h"

#include "base/cleanup.h"
#include "base/text.h"

#include <errno.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

int socket_set_timeout(int fd, span timeout)
{
        const struct timeval limit = {.tv_sec = timeout.us / 1000000, .tv_usec = timeout.us % 1000000};

        if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) == -1 ||
            setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == -1)
                return -errno;
        return 0;
}

int socket_connect_unix(const char *path, int type, span timeout)
{
        struct sockaddr_un address = {.sun_family = AF_UNIX};

        if (!text_copy(address.sun_path, sizeof(address.sun_path), path))
                return -ENAMETOOLONG;
        auto_close int fd = socket(AF_UNIX, type | SOCK_CLOEXEC, 0);
        if (fd == -1 || (timeout.us > 0 && socket_set_timeout(fd, timeout) < 0) ||
            connect(fd, (struct sockaddr *)&address, sizeof(address)) == -1)
                return -errno;
        return take_fd(&fd);
}

int socket_listen_unix(const char *path, int type, mode_t mode, int backlog)
{
        struct sockaddr_un address = {.sun_family = AF_UNIX};

        if (!text_copy(address.sun_path, sizeof(address.sun_path), path))
                return -ENAMETOOLONG;
        (void)unlink(path);
        auto_close int fd = socket(AF_UNIX, type | SOCK_CLOEXEC, 0);
        if (fd == -1 || bind(fd, (struct sockaddr *)&address, sizeof(address)) == -1 ||
            (mode != 0 && chmod(path, mode) == -1) || listen(fd, backlog) == -1)
                return -errno;
        return take_fd(&fd);
}

static int bind_to_ip(int fd, const struct ip *ip, uint16_t port)
{
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(ip, port, &address);

        return bind(fd, (struct sockaddr *)&address, size);
}

int socket_connect_tcp(const struct ip *from, const struct ip *to, uint16_t port, span timeout)
{
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(to, port, &address);
        auto_close int fd = socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

        if (fd == -1 || socket_set_timeout(fd, timeout) < 0 || (from && bind_to_ip(fd, from, 0) == -1) ||
            connect(fd, (struct sockaddr *)&address, size) == -1)
                return -errno;
        return take_fd(&fd);
}

int socket_listen_tcp(const struct ip *ip, uint16_t port, int backlog)
{
        auto_close int fd = socket(ip->family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        const int on = 1;

        if (fd == -1 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == -1 ||
            bind_to_ip(fd, ip, port) == -1 || listen(fd, backlog) == -1)
                return -errno;
        return take_fd(&fd);
}
