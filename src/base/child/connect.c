/* Forks a helper of a command-line tool, and connects the two processes with a socket pair. */
#include "base/child/connect.h"

#include "base/child/pre_exec.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define SOCKET_FD 3
#define EXTRA_FD  4

/* The descriptors are first duplicated to higher numbers. Otherwise, if one already had its target number,
 * dup2() would do nothing and leave the close-on-exec flag set. */
[[noreturn]] static void exec_command(const char *program, char *const *argv, int socket_fd, int extra_fd)
{
        int socket_copy = fcntl(socket_fd, F_DUPFD_CLOEXEC, EXTRA_FD + 1);
        int extra_copy = extra_fd == -1 ? -1 : fcntl(extra_fd, F_DUPFD_CLOEXEC, EXTRA_FD + 1);

        dup2(socket_copy, SOCKET_FD);
        if (extra_copy != -1)
                dup2(extra_copy, EXTRA_FD);
        close_range(extra_copy == -1 ? EXTRA_FD : EXTRA_FD + 1, ~0U, 0);
        /* Lets the helper detect a version mismatch (version_check.c). */
        setenv("HAVEN_RELEASE", HAVEN_VERSION, 1);
        execv(program, argv);
        _exit(EXIT_EXEC_FAILED);
}

int child_spawn_with_socket(const char *program, char *const *argv, int type, int extra_fd, pid_t *ret_pid)
{
        int pair[2];

        if (socketpair(AF_UNIX, type | SOCK_CLOEXEC, 0, pair) == -1)
                return -errno;
        *ret_pid = fork();
        if (*ret_pid == 0)
                exec_command(program, argv, pair[1], extra_fd);
        int error = *ret_pid == -1 ? -errno : 0;
        close(pair[1]);
        if (error)
                close(pair[0]);
        return error ? error : pair[0];
}
