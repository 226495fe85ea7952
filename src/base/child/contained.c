/* Creates a child process inside a cgroup and namespaces with clone3(), or with fork() where clone3() is
 * unavailable. */
#include "base/child/contained.h"

#include "base/child/pre_exec.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* Prints an error and exits. This runs in the child, where only async-signal-safe calls are allowed, because
 * another thread of haven-core might have held a lock at the time of the fork. */
static void print_error_and_exit(const char *what, const char *path)
{
        const char *why = strerrordesc_np(errno);

        dprintf(STDERR_FILENO, "cannot %s %s: %s\n", what, path, why ? why : "unknown error");
        _exit(EXIT_EXEC_FAILED);
}

static void __attribute__((noreturn))
exec_child(const struct child_setup *setup, const int *fd, size_t count, int cgroup_fd, bool inside)
{
        if (cgroup_fd != -1 && !inside) {
                int procs = openat(cgroup_fd, "cgroup.procs", O_WRONLY | O_CLOEXEC);
                if (procs == -1 || write(procs, "0", 1) == -1)
                        print_error_and_exit("enter the cgroup", setup->containment->cgroup);
        }
        pre_exec_reset_process(setup->containment->signals_blocked);
        umask(022);
        if (!pre_exec_remap_fds(fd, count))
                _exit(EXIT_EXEC_FAILED);
        execve(setup->argv[0], setup->argv, setup->environment);
        print_error_and_exit("run", setup->argv[0]);
        _exit(EXIT_EXEC_FAILED);
}

static pid_t try_clone3(const struct child_setup *setup, int cgroup_fd, int *ret_pidfd)
{
        struct clone_args args = {
                .flags = CLONE_PIDFD | (setup->containment->namespaces ? CLONE_NEWPID | CLONE_NEWNS : 0) |
                         (cgroup_fd != -1 ? CLONE_INTO_CGROUP : 0),
                .pidfd = (uint64_t)(uintptr_t)ret_pidfd,
                .exit_signal = SIGCHLD,
                .cgroup = cgroup_fd != -1 ? (uint64_t)cgroup_fd : 0,
        };

        return (pid_t)syscall(SYS_clone3, &args, sizeof(args));
}

/* The fallback for kernels and containers without clone3() or CLONE_INTO_CGROUP. */
static pid_t fork_with_pidfd(int *ret_pidfd)
{
        pid_t pid = fork();

        if (pid <= 0)
                return pid;
        *ret_pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
        if (*ret_pidfd == -1) {
                kill(pid, SIGKILL);
                waitpid(pid, NULL, 0);
                errno = ENOSYS;
                return -1;
        }
        return pid;
}

int contained_spawn(const struct child_setup *setup, const int *fd, size_t count, pid_t *ret_pid,
                    int *ret_pidfd)
{
        int cgroup_fd = -1, pidfd = -1, error;
        bool inside = true;
        sigset_t all, before;

        if (setup->containment->cgroup[0]) {
                cgroup_fd = open(setup->containment->cgroup, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
                if (cgroup_fd == -1)
                        return -errno;
        }
        /* Block all signals. The parent's handlers must not run in the child, and signals sent to the child
         * must stay pending. */
        sigfillset(&all);
        pthread_sigmask(SIG_SETMASK, &all, &before);
        pid_t pid = try_clone3(setup, cgroup_fd, &pidfd);
        if (pid == -1 && !setup->containment->namespaces) {
                inside = false;
                pid = fork_with_pidfd(&pidfd);
        }
        error = pid == -1 ? -errno : 0;
        if (pid == 0)
                exec_child(setup, fd, count, cgroup_fd, inside);
        pthread_sigmask(SIG_SETMASK, &before, NULL);
        if (cgroup_fd != -1)
                close(cgroup_fd);
        if (error)
                return error;
        *ret_pid = pid;
        *ret_pidfd = pidfd;
        return 0;
}
