/* Listens on the TCP port that all mirrors of a node share, and passes connections between the haven-mirror
 * processes over abstract Unix sockets. */
#include "mirror/net/listener.h"

#include "base/log.h"
#include "base/net/socket.h"
#include "base/net/vrf.h"
#include "mirror/mirror.h"
#include "mirror/net/channel.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define SOCKET_NAME       "haven-mirror/%u/%08x"
#define RETRY_INTERVAL_US 500000 /* retry interval in microseconds */
#define CONNECTIONS_MAX   128 /* maximum number of connections, including those that have sent nothing yet */

struct listener {
        uint16_t port;
        uint32_t id;
        int handoff_fd;         /* Unix socket on which other processes pass connections to this one */
        bool handoff_listening; /* `handoff_fd` is bound and listening */
        mirror_connection_fn *on_connection;
        void *user;
        _Atomic int connection_count;
        struct listen_address {
                struct listener *listener;
                struct ip ip;
        } address[];
};

/* An accepted connection. */
struct accepted_connection {
        struct listener *listener;
        int fd;
        bool handed_off; /* passed on by another process, so known to be for this mirror */
};

/* --- Passing connections between processes --- */

static socklen_t make_handoff_address(const struct listener *d, uint32_t id, struct sockaddr_un *ret_name)
{
        struct sockaddr_un a = {.sun_family = AF_UNIX};
        int n = snprintf(a.sun_path + 1, sizeof(a.sun_path) - 1, SOCKET_NAME, d->port, id);

        *ret_name = a;
        return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)n);
}

static bool is_same_user_peer(int fd)
{
        struct ucred who;
        socklen_t size = sizeof(who);

        return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &size) == 0 && who.uid == geteuid();
}

static void send_connection_fd(const struct listener *d, uint32_t id, int fd)
{
        alignas(struct cmsghdr) char space[CMSG_SPACE(sizeof(int))] = {0};
        uint8_t byte = 0, hello[CHANNEL_HELLO_SIZE];
        struct iovec io = {.iov_base = &byte, .iov_len = 1};
        struct msghdr m = {
                .msg_iov = &io, .msg_iovlen = 1, .msg_control = space, .msg_controllen = sizeof(space)};
        struct cmsghdr *c = CMSG_FIRSTHDR(&m);
        struct sockaddr_un name;
        socklen_t size = make_handoff_address(d, id, &name);
        auto_close int to = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

        c->cmsg_level = SOL_SOCKET;
        c->cmsg_type = SCM_RIGHTS;
        c->cmsg_len = CMSG_LEN(sizeof(int));
        memcpy(CMSG_DATA(c), &fd, sizeof(int));
        /* If no process takes the connection, consume its greeting before closing it. Otherwise the
         * connection would end differently than after a greeting with a wrong key, which would reveal to the
         * peer whether the mirror exists. */
        if (to == -1 || socket_set_timeout(to, span_s(CHANNEL_TIMEOUT_S)) < 0 ||
            connect(to, (struct sockaddr *)&name, size) == -1 || !is_same_user_peer(to) ||
            sendmsg(to, &m, MSG_NOSIGNAL) == -1)
                (void)recv(fd, hello, sizeof(hello), MSG_DONTWAIT);
        close(fd);
}

static int receive_connection_fd(int from)
{
        alignas(struct cmsghdr) char space[CMSG_SPACE(sizeof(int))] = {0};
        char byte;
        struct iovec io = {.iov_base = &byte, .iov_len = 1};
        struct msghdr m = {
                .msg_iov = &io, .msg_iovlen = 1, .msg_control = space, .msg_controllen = sizeof(space)};
        int fd = -1;

        if (is_same_user_peer(from) && recvmsg(from, &m, MSG_CMSG_CLOEXEC) == 1) {
                struct cmsghdr *c = CMSG_FIRSTHDR(&m);
                if (c && c->cmsg_type == SCM_RIGHTS && c->cmsg_len == CMSG_LEN(sizeof(int)))
                        memcpy(&fd, CMSG_DATA(c), sizeof(int));
        }
        close(from);
        return fd;
}

/* --- Accepting connections --- */

static void *run_connection_thread(void *user)
{
        struct accepted_connection g = *(struct accepted_connection *)user;
        uint8_t hello[CHANNEL_HELLO_SIZE];

        free(user);
        (void)socket_set_timeout(g.fd, span_s(CHANNEL_TIMEOUT_S));
        if (!g.handed_off && recv(g.fd, hello, sizeof(hello), MSG_PEEK | MSG_WAITALL) != sizeof(hello))
                close(g.fd);
        else if (!g.handed_off && channel_hello_mirror_id(hello) != g.listener->id)
                send_connection_fd(g.listener, channel_hello_mirror_id(hello), g.fd);
        else
                g.listener->on_connection(g.listener->user, g.fd);
        g.listener->connection_count--;
        return nullptr;
}

static void start_connection_thread(struct listener *d, int fd, bool handed)
{
        struct accepted_connection *g =
                fd == -1 || d->connection_count >= CONNECTIONS_MAX ? nullptr : malloc(sizeof(*g));

        if (g) {
                *g = (struct accepted_connection){.listener = d, .fd = fd, .handed_off = handed};
                d->connection_count++;
                if (mirror_start_thread(run_connection_thread, g) == 0)
                        return;
                d->connection_count--;
                free(g);
        }
        cleanup_close(&fd);
}

/* Binds the Unix socket and listens on it. Returns 0 or a negative errno. */
static int listen_for_passed_connections(struct listener *d)
{
        struct sockaddr_un name;
        socklen_t size = make_handoff_address(d, d->id, &name);

        d->handoff_listening =
                bind(d->handoff_fd, (struct sockaddr *)&name, size) == 0 && listen(d->handoff_fd, 64) == 0;
        return d->handoff_listening ? 0 : -errno;
}

/* Returns true if the Unix socket's name may be held by another haven-mirror for the same mirror. Any user
 * can bind an abstract socket, so the function connects and checks the peer's user ID. */
static bool is_other_instance_running(const struct listener *d)
{
        struct sockaddr_un name;
        socklen_t size = make_handoff_address(d, d->id, &name);
        auto_close int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

        if (fd == -1)
                return true;
        /* If the listen backlog is full, the user ID cannot be checked. The listener may then be a hung
         * haven-mirror, so return true. */
        return connect(fd, (struct sockaddr *)&name, size) == 0 ? is_same_user_peer(fd)
                                                                : errno != ECONNREFUSED;
}

static void *run_handoff_listener(void *user)
{
        struct listener *d = user;

        for (bool warned = false; !d->handoff_listening && listen_for_passed_connections(d) < 0;
             warned = true) {
                if (!warned)
                        log_warning(
                                "another program uses the Unix socket @" SOCKET_NAME
                                ", so some mirror connections to TCP port %u will fail; find that program with 'ss -xap' and stop it",
                                d->port, d->id, d->port);
                usleep(RETRY_INTERVAL_US);
        }
        for (;;) {
                int from = accept4(d->handoff_fd, nullptr, nullptr, SOCK_CLOEXEC);
                if (from == -1)
                        usleep(RETRY_INTERVAL_US);
                else
                        start_connection_thread(d, receive_connection_fd(from), true);
        }
        return nullptr;
}

/* Returns a listening TCP socket, or -1. Failure is normal if another mirror of this node has the port, or
 * the address is not configured yet. */
static int listen_tcp(const struct listener *d, const struct ip *ip, unsigned vrf)
{
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(ip, d->port, &address);
        int fd = socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0), one = 1;

        if (fd == -1)
                return -1;
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
        if (vrf_bind(fd, vrf) == 0 && bind(fd, (struct sockaddr *)&address, size) == 0 && listen(fd, 64) == 0)
                return fd;
        if (errno != EADDRINUSE && errno != EADDRNOTAVAIL)
                log_error(
                        "cannot listen for mirror replication on TCP port %u: %s; other servers cannot connect to this mirror, and haven keeps trying",
                        d->port, strerror(errno));
        close(fd);
        return -1;
}

static void *run_tcp_listener(void *user)
{
        const struct listen_address *a = user;
        struct listener *d = a->listener;
        int watch = vrf_open_link_monitor();

        for (;;) {
                unsigned vrf = vrf_for_local_address(&a->ip);
                int fd = listen_tcp(d, &a->ip, vrf);
                while (fd != -1 && vrf_wait_readable(fd, watch, &a->ip, vrf)) {
                        int guest = accept4(fd, nullptr, nullptr, SOCK_CLOEXEC);
                        if (guest == -1)
                                usleep(RETRY_INTERVAL_US / 10);
                        else
                                start_connection_thread(d, guest, false);
                }
                if (fd != -1)
                        close(fd);
                /* After the address has moved to another VRF, wait long enough for the cache in
                 * vrf_for_local_address() to expire. */
                usleep(fd == -1 ? RETRY_INTERVAL_US : 2 * RETRY_INTERVAL_US);
        }
        return nullptr;
}

int mirror_listener_open(const struct ip *ip, size_t count, uint16_t port, uint32_t id,
                         mirror_connection_fn *on_connection, void *user)
{
        struct listener *d = calloc(1, sizeof(*d) + count * sizeof(d->address[0]));

        if (!d)
                return -ENOMEM;
        *d = (struct listener){.port = port,
                               .id = id,
                               .handoff_fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0),
                               .on_connection = on_connection,
                               .user = user};
        int error = d->handoff_fd == -1 ? -errno : listen_for_passed_connections(d);
        if (error == -EADDRINUSE && !is_other_instance_running(d))
                error = 0;
        error = error ? error : mirror_start_thread(run_handoff_listener, d);
        if (error) {
                cleanup_close(&d->handoff_fd);
                free(d);
                return error;
        }
        for (size_t i = 0; i < count && !error; i++) {
                d->address[i] = (struct listen_address){.listener = d, .ip = ip[i]};
                error = mirror_start_thread(run_tcp_listener, &d->address[i]);
        }
        return error;
}
