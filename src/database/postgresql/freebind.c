/* A library that is preloaded into the postmaster, so that it can listen on an address that this node does
 * not currently have: a virtual IP that is on another node, or the address of an interface that comes up
 * late.
 *
 * PostgreSQL binds its sockets only at startup. The alternatives, listening on all addresses or setting
 * ip_nonlocal_bind for the whole system, would affect more than this server's own addresses. */
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static pid_t postmaster_pid;

static void __attribute__((constructor)) on_library_load(void)
{
        postmaster_pid = getpid();
        unsetenv("LD_PRELOAD"); /* Keep the library out of archive_command and other programs. */
}

int freebind_bind_wrapper(int fd, const struct sockaddr *address, socklen_t size) __asm__("bind")
        __attribute__((visibility("default")));

int freebind_bind_wrapper(int fd, const struct sockaddr *address, socklen_t size)
{
        int r = (int)syscall(SYS_bind, fd, address, size), one = 1;

        if (r == -1 && errno == EADDRNOTAVAIL && getpid() == postmaster_pid &&
            setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &one, sizeof(one)) == 0)
                r = (int)syscall(SYS_bind, fd, address, size);
        return r;
}
