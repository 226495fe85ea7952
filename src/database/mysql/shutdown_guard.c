/* Part of the library that is preloaded into mysqld. It disconnects all clients before a shutdown begins.
 *
 * A server that shuts down stops waiting for its replica, and reports success for the commits that were waiting. A
 * failover could lose those. Every shutdown, including the statements SHUTDOWN and RESTART, begins with a signal that
 * the server receives with sigwaitinfo(). */
#include <signal.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <unistd.h>

#define WRAPS(name) __asm__(name) __attribute__((visibility("default")))
/* The SHUTDOWN statement sends its signal before its response. */
#define RESPONSE_TIME_US 200000

int guard_accept(int listener, struct sockaddr *address, socklen_t *size) WRAPS("accept");
int guard_sigwaitinfo(const sigset_t *signals, siginfo_t *info) WRAPS("sigwaitinfo");

static atomic_int highest_client_fd;
static atomic_bool shutting_down;

/* The descriptor is recorded before the flag is read, so that either this function or disconnect_clients() ends the
 * connection. */
int guard_accept(int listener, struct sockaddr *address, socklen_t *size)
{
        int fd = accept4(listener, address, size, 0), highest = highest_client_fd;

        while (fd > highest && !atomic_compare_exchange_weak(&highest_client_fd, &highest, fd))
                ;
        if (fd != -1 && shutting_down)
                shutdown(fd, SHUT_RDWR);
        return fd;
}

/* The socket pairs between the server's threads have no name. */
static bool is_connection(int fd)
{
        struct sockaddr_storage address;
        socklen_t local = sizeof(address), remote = sizeof(address);

        return getsockname(fd, (struct sockaddr *)&address, &local) == 0 && local > sizeof(sa_family_t) &&
               getpeername(fd, (struct sockaddr *)&address, &remote) == 0;
}

static void disconnect_clients(void)
{
        shutting_down = true;
        for (int fd = highest_client_fd; fd > STDERR_FILENO; fd--)
                if (is_connection(fd))
                        shutdown(fd, SHUT_RDWR);
}

int guard_sigwaitinfo(const sigset_t *signals, siginfo_t *info)
{
        int number = sigtimedwait(signals, info, nullptr);

        if (shutting_down || (number != SIGTERM && number != SIGQUIT && number != SIGUSR2))
                return number;
        if (info != nullptr && info->si_pid == getpid())
                usleep(RESPONSE_TIME_US);
        disconnect_clients();
        return number;
}
