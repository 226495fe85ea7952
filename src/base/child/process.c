/* Creates child processes with fork(). */
#include "base/child/process.h"

#include "base/child/pre_exec.h"
#include "base/cleanup.h"
#include "base/io.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

pid_t child_fork(int (*run)(const void *user), const void *user)
{
        pid_t pid = fork();

        if (pid == 0)
                _exit(run(user));
        return pid == -1 ? -errno : pid;
}

int child_fork_with_socket(int (*run)(int fd, const void *user), const void *user, int type, pid_t *ret_pid)
{
        int pair[2];

        if (socketpair(AF_UNIX, type | SOCK_CLOEXEC, 0, pair) == -1)
                return -errno;
        auto_close int parent_end = pair[0];
        auto_close int child_end = pair[1];
        pid_t pid = fork();
        if (pid == 0) {
                close(parent_end);
                _exit(run(child_end, user));
        }
        if (ret_pid)
                *ret_pid = pid;
        return pid == -1 ? -errno : take_fd(&parent_end);
}

int child_wait(pid_t pid)
{
        int status;

        assert(pid != 0);
        if (pid < 0)
                return pid;
        while (waitpid(pid, &status, 0) == -1)
                if (errno != EINTR)
                        return -errno;
        return status;
}

static bool redirect(int from, int to)
{
        if (from == 0)
                return true;
        if (from == CHILD_DEV_NULL && (from = open("/dev/null", O_RDWR | O_CLOEXEC)) == -1)
                return false;
        return (from == to ? fcntl(to, F_SETFD, 0) : dup2(from, to)) != -1;
}

/* Executes the program. If that fails, sends the errno to the socket `failure`. */
static int exec_program(int failure, const void *user)
{
        const struct child_spawn *spawn = user;

        if (spawn->prepare)
                spawn->prepare(spawn->user);
        if (redirect(spawn->input, STDIN_FILENO) && redirect(spawn->output, STDOUT_FILENO) &&
            redirect(spawn->errors, STDERR_FILENO))
                execve(spawn->argv[0], spawn->argv, spawn->env ? spawn->env : environ);
        int error = errno;
        (void)io_send_all(failure, &error, sizeof(error));
        return EXIT_EXEC_FAILED;
}

pid_t child_spawn(const struct child_spawn *spawn)
{
        pid_t pid = -1;
        int error;
        auto_close int failure = child_fork_with_socket(exec_program, spawn, SOCK_STREAM, &pid);

        if (failure < 0)
                return failure;
        /* A successful execve() closes the socket. */
        if (io_recv_all(failure, &error, sizeof(error)) < 0)
                return pid;
        (void)child_wait(pid);
        return -error;
}
