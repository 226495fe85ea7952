/* Listens on the TCP port that all mirrors of a node share, and passes connections between the haven-mirror
 * processes over abstract Unix sockets. */
#include "resource/mirror/net/listener.h"

#include "base/log.h"
#include "base/net/vrf.h"
#include "resource/mirror/net/channel.h"

#include <errno.h>
#include <pthread.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#define SOCKET_NAME "haven-mirror/%u/%08x"
#define TRY_AGAIN   500000 /* retry interval in microseconds */
#define AT_ONCE     128    /* maximum number of connections, including those that have sent nothing yet */

struct door {
        struct ip ip;
        uint16_t port;
        uint32_t id;
        int inside;   /* Unix socket on which other processes pass connections to this one */
        bool listens; /* `inside` is bound and listening */
        door_fn *on_connection;
        void *user;
        _Atomic int open;
};

/* An accepted connection. */
struct guest {
        struct door *door;
        int fd;
        bool handed; /* passed on by another process, so known to be for this mirror */
};

/* --- Passing connections between processes --- */

static socklen_t name_of(const struct door *d, uint32_t id, struct sockaddr_un *ret_name)
{
        struct sockaddr_un a = {.sun_family = AF_UNIX};
        int n = snprintf(a.sun_path + 1, sizeof(a.sun_path) - 1, SOCKET_NAME, d->port, id);

        *ret_name = a;
        return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)n);
}

static bool is_ours(int fd)
{
        struct ucred who;
        socklen_t size = sizeof(who);

        return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &size) == 0 && who.uid == geteuid();
}

static void hand_over(const struct door *d, uint32_t id, int fd)
{
        _Alignas(struct cmsghdr) char space[CMSG_SPACE(sizeof(int))] = {0};
        uint8_t byte = 0, hello[WIRE_HELLO];
        struct iovec io = {.iov_base = &byte, .iov_len = 1};
        struct msghdr m = {
                .msg_iov = &io, .msg_iovlen = 1, .msg_control = space, .msg_controllen = sizeof(space)};
        struct cmsghdr *c = CMSG_FIRSTHDR(&m);
        struct sockaddr_un name;
        struct timeval limit = {.tv_sec = WIRE_PATIENCE};
        socklen_t size = name_of(d, id, &name);
        int to = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

        c->cmsg_level = SOL_SOCKET;
        c->cmsg_type = SCM_RIGHTS;
        c->cmsg_len = CMSG_LEN(sizeof(int));
        memcpy(CMSG_DATA(c), &fd, sizeof(int));
        /* If no process takes the connection, consume its greeting before closing it. Otherwise the
         * connection would end differently than after a greeting with a wrong key, which would reveal to the
         * peer whether the mirror exists. */
        if (to == -1 || setsockopt(to, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == -1 ||
            connect(to, (struct sockaddr *)&name, size) == -1 || !is_ours(to) ||
            sendmsg(to, &m, MSG_NOSIGNAL) == -1)
                (void)recv(fd, hello, sizeof(hello), MSG_DONTWAIT);
        if (to != -1)
                close(to);
        close(fd);
}

static int take_over(int from)
{
        _Alignas(struct cmsghdr) char space[CMSG_SPACE(sizeof(int))] = {0};
        char byte;
        struct iovec io = {.iov_base = &byte, .iov_len = 1};
        struct msghdr m = {
                .msg_iov = &io, .msg_iovlen = 1, .msg_control = space, .msg_controllen = sizeof(space)};
        int fd = -1;

        if (is_ours(from) && recvmsg(from, &m, MSG_CMSG_CLOEXEC) == 1) {
                struct cmsghdr *c = CMSG_FIRSTHDR(&m);
                if (c && c->cmsg_type == SCM_RIGHTS && c->cmsg_len == CMSG_LEN(sizeof(int)))
                        memcpy(&fd, CMSG_DATA(c), sizeof(int));
        }
        close(from);
        return fd;
}

/* --- Accepting connections --- */

static void *attend(void *user)
{
        struct guest g = *(struct guest *)user;
        struct timeval patience = {.tv_sec = WIRE_PATIENCE};
        uint8_t hello[WIRE_HELLO];

        free(user);
        setsockopt(g.fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
        if (!g.handed && recv(g.fd, hello, sizeof(hello), MSG_PEEK | MSG_WAITALL) != sizeof(hello))
                close(g.fd);
        else if (!g.handed && wire_meant(hello) != g.door->id)
                hand_over(g.door, wire_meant(hello), g.fd);
        else
                g.door->on_connection(g.door->user, g.fd);
        g.door->open--;
        return NULL;
}

static int begin_thread(void *(*run)(void *), void *user)
{
        pthread_attr_t detached;
        pthread_t thread;

        pthread_attr_init(&detached);
        pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED);
        int error = pthread_create(&thread, &detached, run, user);
        pthread_attr_destroy(&detached);
        return -error;
}

static void admit(struct door *d, int fd, bool handed)
{
        struct guest *g = fd == -1 || d->open >= AT_ONCE ? NULL : malloc(sizeof(*g));

        if (g) {
                *g = (struct guest){.door = d, .fd = fd, .handed = handed};
                d->open++;
                if (begin_thread(attend, g) == 0)
                        return;
                d->open--;
                free(g);
        }
        if (fd != -1)
                close(fd);
}

/* Binds the Unix socket and listens on it. Returns 0 or a negative errno. */
static int listen_inside(struct door *d)
{
        struct sockaddr_un name;
        socklen_t size = name_of(d, d->id, &name);

        d->listens = bind(d->inside, (struct sockaddr *)&name, size) == 0 && listen(d->inside, 64) == 0;
        return d->listens ? 0 : -errno;
}

/* Returns true if the Unix socket's name may be held by another haven-mirror for the same mirror. Any user
 * can bind an abstract socket, so the function connects and checks the peer's user ID. */
static bool has_twin(const struct door *d)
{
        struct sockaddr_un name;
        socklen_t size = name_of(d, d->id, &name);
        int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

        if (fd == -1)
                return true;
        /* If the listen backlog is full, the user ID cannot be checked. The listener may then be a hung
         * haven-mirror, so return true. */
        bool twin = connect(fd, (struct sockaddr *)&name, size) == 0 ? is_ours(fd) : errno != ECONNREFUSED;
        close(fd);
        return twin;
}

static void *attend_inside(void *user)
{
        struct door *d = user;

        for (bool warned = false; !d->listens && listen_inside(d) < 0; warned = true) {
                if (!warned)
                        log_warning(
                                "another program uses the Unix socket @" SOCKET_NAME
                                ", so some mirror connections to TCP port %u will fail; find that program with 'ss -xap' and stop it",
                                d->port, d->id, d->port);
                usleep(TRY_AGAIN);
        }
        for (;;) {
                int from = accept4(d->inside, NULL, NULL, SOCK_CLOEXEC);
                if (from == -1)
                        usleep(TRY_AGAIN);
                else
                        admit(d, take_over(from), true);
        }
        return NULL;
}

/* Returns a listening TCP socket, or -1. Failure is normal if another mirror of this node has the port, or
 * the address is not configured yet. */
static int listen_outside(const struct door *d, unsigned vrf)
{
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(&d->ip, d->port, &address);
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

/* Accepts connections until the address moves to another VRF. */
static void accept_outside(struct door *d, int fd, int watch, unsigned vrf)
{
        while (vrf_wait_readable(fd, watch, &d->ip, vrf)) {
                int guest = accept4(fd, NULL, NULL, SOCK_CLOEXEC);
                if (guest == -1)
                        usleep(TRY_AGAIN / 10);
                else
                        admit(d, guest, false);
        }
}

static void *attend_outside(void *user)
{
        struct door *d = user;
        int watch = vrf_watch();

        for (;;) {
                unsigned vrf = vrf_of(&d->ip);
                int fd = listen_outside(d, vrf);
                if (fd != -1) {
                        accept_outside(d, fd, watch, vrf);
                        close(fd);
                }
                /* The pause outlasts the cache of vrf_of() after a change of the VRF. */
                usleep(fd == -1 ? TRY_AGAIN : 2 * TRY_AGAIN);
        }
        return NULL;
}

int door_open(const struct ip *ip, uint16_t port, uint32_t id, door_fn *on_connection, void *user)
{
        struct door *d = calloc(1, sizeof(*d));

        if (!d)
                return -ENOMEM;
        *d = (struct door){.ip = ip ? *ip : (struct ip){0},
                           .port = port,
                           .id = id,
                           .inside = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0),
                           .on_connection = on_connection,
                           .user = user};
        int error = d->inside == -1 ? -errno : listen_inside(d);
        if (error == -EADDRINUSE && !has_twin(d))
                error = 0;
        error = error ? error : begin_thread(attend_inside, d);
        if (error) {
                if (d->inside != -1)
                        close(d->inside);
                free(d);
                return error;
        }
        return ip ? begin_thread(attend_outside, d) : 0;
}
