/* Tracks a child process in the libuv event loop, from its creation (spawn.h) to its exit. */
#include "base/child/child.h"

#include "base/child/pre_exec.h"
#include "base/child/spawn.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/path.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* --- Cgroups and namespaces; `struct child_containment` has the contract --- */

/* Prints an error and exits. This runs in the child, where only async-signal-safe calls are allowed, because
 * another thread of haven-core might have held a lock at the time of the fork. */
static void print_error_and_exit(const char *what, const char *path)
{
        const char *why = strerrordesc_np(errno);

        dprintf(STDERR_FILENO, "cannot %s %s: %s\n", what, path, why ? why : "unknown error");
        _exit(EXIT_EXEC_FAILED);
}

[[noreturn]] static void exec_child(const struct child_setup *setup, const int *fd, size_t count,
                                    int cgroup_fd, bool inside)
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
                waitpid(pid, nullptr, 0);
                errno = ENOSYS;
                return -1;
        }
        return pid;
}

/* Creates the process for `setup`, whose `containment` must be set, without waiting for execve(). fd[i]
 * becomes descriptor i of the child. The caller reaps the child and closes the pidfd. Returns 0 or a negative
 * errno. */
static int contained_spawn(const struct child_setup *setup, const int *fd, size_t count, pid_t *ret_pid,
                           int *ret_pidfd)
{
        auto_close int cgroup_fd = -1;
        int pidfd = -1, error;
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
        pthread_sigmask(SIG_SETMASK, &before, nullptr);
        if (error)
                return error;
        *ret_pid = pid;
        *ret_pidfd = pidfd;
        return 0;
}

/* --- Starting and watching a child --- */

#ifndef P_PIDFD
#define P_PIDFD 3 /* See waitid(2); available since Linux 5.4. */
#endif

#define STATUS_ERRNO_SHIFT 16 /* The errno of a failed start is stored above the bits of the wait status. */

struct child {
        /* The state of the thread that creates the process. NULL if the process was created by
         * contained_spawn() or was adopted; `spawn_poll` is then unused. */
        struct async_spawn *spawn;
        pid_t pid; /* 0 until the process exists. */
        int pidfd;
        uv_poll_t spawn_poll, exit_poll;
        uv_timer_t kill_timer;
        /* How many of the three handles above are open; closing the last frees the struct. */
        int open_handles;
        int pending_signal; /* A signal to send as soon as the process exists, or 0. */
        bool detached;
        child_exit_fn *on_exit; /* NULL after child_abandon_and_kill() or child_detach(). */
        void *user;
};

/* Returns a copy of the environment array, or NULL if memory runs out. For haven's own programs, adds
 * HAVEN_RELEASE so that they can detect a version mismatch (version_check.c). */
static char **make_environment(const struct child_setup *setup)
{
        static char release[] = "HAVEN_RELEASE=" HAVEN_VERSION;
        const char *slash = strrchr(setup->argv[0], '/');
        size_t n = 0;

        while (setup->environment[n] != nullptr)
                n++;
        char **environment = calloc(n + 2, sizeof(*environment));
        if (environment == nullptr)
                return nullptr;
        memcpy(environment, setup->environment, n * sizeof(*environment));
        if (slash != nullptr && strncmp(slash + 1, "haven-", strlen("haven-")) == 0)
                environment[n] = release;
        return environment;
}

/* Resets the OOM score adjustment that the child has inherited. The parent does this on the child's behalf.
 * Errors are ignored, because an unprivileged haven-core has no OOM protection to pass on. */
static void reset_oom_score(pid_t pid)
{
        (void)file_write_value(PATH_FORMAT("/proc/%d/oom_score_adj", (int)pid), "0");
}

static void on_handle_closed(uv_handle_t *handle)
{
        struct child *child = handle->data;

        if (--child->open_handles > 0)
                return;
        cleanup_close(&child->pidfd);
        if (child->spawn)
                child_spawn_unref(child->spawn);
        free(child);
}

static void child_close(struct child *child)
{
        if (child->spawn && !uv_is_closing((uv_handle_t *)&child->spawn_poll))
                uv_close((uv_handle_t *)&child->spawn_poll, on_handle_closed);
        if (child->pidfd != -1)
                uv_close((uv_handle_t *)&child->exit_poll, on_handle_closed);
        uv_close((uv_handle_t *)&child->kill_timer, on_handle_closed);
}

static void report_exit(struct child *child, int status)
{
        child_close(child);
        if (child->on_exit != nullptr)
                child->on_exit(child->user, status);
}

static void on_exited(uv_poll_t *handle, int status, int events)
{
        struct child *child = handle->data;
        siginfo_t info = {0};
        int wait_status;
        /* A process from child_adopt() may have been reaped by its real parent, and its PID reused. Only the
         * pidfd identifies it reliably. */
        int r = child->spawn ? waitid(P_PID, (id_t)child->pid, &info, WEXITED | WNOHANG)
                             : waitid((idtype_t)P_PIDFD, (id_t)child->pidfd, &info, WEXITED | WNOHANG);

        if (r == -1)
                /* The process is not our child (see child_adopt()), or other code has reaped it. */
                wait_status = child->spawn ? 0 : CHILD_STATUS_UNKNOWN;
        else if (info.si_pid == 0)
                return;
        else
                wait_status = info.si_code == CLD_EXITED ? W_EXITCODE(info.si_status, 0) : info.si_status;
        report_exit(child, child->spawn ? wait_status | child_spawn_error(child->spawn) << STATUS_ERRNO_SHIFT
                                        : wait_status);
}

static void on_kill_timer_expired(uv_timer_t *timer)
{
        child_signal(timer->data, SIGKILL);
}

/* Polls `pidfd` for the exit of the process. Takes ownership of the descriptor, even on failure. */
static int watch_for_exit(struct child *child, int pidfd)
{
        int error = uv_poll_init(child->kill_timer.loop, &child->exit_poll, pidfd);

        if (error) {
                close(pidfd);
                return error;
        }
        child->pidfd = pidfd;
        child->open_handles++;
        child->exit_poll.data = child;
        return uv_poll_start(&child->exit_poll, UV_READABLE, on_exited);
}

/* Called when the process has been created or its creation has failed. */
static void on_spawned(uv_poll_t *handle, int status, int events)
{
        struct child *child = handle->data;
        int pid = child_spawn_pid(child->spawn), error = pid < 0 ? pid : 0;

        uv_close((uv_handle_t *)handle, on_handle_closed);
        if (!error) {
                child->pid = pid;
                reset_oom_score(pid);
                if (child->pending_signal)
                        child_signal(child, child->pending_signal);
                if (child->detached) {
                        child_close(child);
                        return;
                }
                /* pidfd_open() always sets close-on-exec. */
                int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
                error = pidfd == -1 ? -errno : watch_for_exit(child, pidfd);
        }
        if (!error)
                return;
        if (child->pid) { /* The exit of the process cannot be monitored, so kill it. */
                child_signal(child, SIGKILL);
                waitpid(child->pid, nullptr, WNOHANG);
        }
        report_exit(child, W_EXITCODE(EXIT_EXEC_FAILED, 0) | -error << STATUS_ERRNO_SHIFT);
}

static struct child *child_new(uv_loop_t *loop, child_exit_fn *on_exit, void *user)
{
        struct child *child = malloc(sizeof(*child));

        if (child == nullptr)
                return nullptr;
        *child = (struct child){.pidfd = -1, .open_handles = 1, .on_exit = on_exit, .user = user};
        uv_timer_init(loop, &child->kill_timer);
        child->kill_timer.data = child;
        return child;
}

static int spawn_in_thread(struct child *child, const struct child_setup *setup, const int *fd, size_t count)
{
        char **environment = make_environment(setup);
        struct async_spawn *spawn = nullptr;
        int error = environment ? child_spawn_begin(setup->argv, environment, fd, count, &spawn) : -ENOMEM;

        free(environment);
        if (error)
                return error;
        error = uv_poll_init(setup->loop, &child->spawn_poll, child_spawn_event_fd(spawn));
        if (error) { /* This is very unlikely, because the descriptor is new. */
                child_spawn_unref(spawn);
                return error;
        }
        child->spawn = spawn;
        child->open_handles++;
        child->spawn_poll.data = child;
        uv_poll_start(&child->spawn_poll, UV_READABLE, on_spawned);
        return 0;
}

static int spawn_contained(struct child *child, const struct child_setup *setup, const int *fd, size_t count)
{
        int pidfd = -1, error = contained_spawn(setup, fd, count, &child->pid, &pidfd);

        if (error || watch_for_exit(child, pidfd) == 0)
                return error;
        child_signal(child, SIGKILL); /* Kill the process, because its exit cannot be monitored. */
        return -ENOMEM;
}

static int spawn(struct child *child, const struct child_setup *setup)
{
        auto_close int null = -1;
        int output = setup->output_fd > 0 ? setup->output_fd : STDERR_FILENO;
        size_t count = setup->second_extra_fd > 0 ? 5 : setup->extra_fd != -1 ? 4 : 3;

        if (setup->stdin_fd == -1 || setup->discard_stdout) {
                null = open("/dev/null", (setup->discard_stdout ? O_RDWR : O_RDONLY) | O_CLOEXEC);
                if (null == -1)
                        return -errno;
        }
        const int fd[] = {setup->stdin_fd == -1 ? null : setup->stdin_fd,
                          setup->discard_stdout ? null : output, output, setup->extra_fd,
                          setup->second_extra_fd};
        return setup->containment ? spawn_contained(child, setup, fd, count)
                                  : spawn_in_thread(child, setup, fd, count);
}

int child_start(const struct child_setup *setup, struct child **ret_child)
{
        struct child *child = child_new(setup->loop, setup->on_exit, setup->user);

        if (child == nullptr)
                return -ENOMEM;
        int error = spawn(child, setup);
        if (error)
                child_close(child);
        else
                *ret_child = child;
        return error;
}

int child_adopt(uv_loop_t *loop, pid_t pid, int pidfd, child_exit_fn *on_exit, void *user,
                struct child **ret_child)
{
        struct child *child = child_new(loop, on_exit, user);

        if (child == nullptr) {
                close(pidfd);
                return -ENOMEM;
        }
        child->pid = pid;
        if (watch_for_exit(child, pidfd) != 0) {
                child_close(child);
                return -ENOMEM;
        }
        *ret_child = child;
        return 0;
}

void child_signal(struct child *child, int signal)
{
        if (child->pid == 0) { /* on_spawned() sends the signal once the process exists. */
                child->pending_signal = signal;
                return;
        }
        /* Signal the child's process group, or only the child if that group does not exist yet. The signal
         * cannot reach an unrelated process, because the child has not been reaped and its PID therefore
         * cannot have been reused. */
        if (kill(-child->pid, signal) == -1)
                (void)kill(child->pid, signal);
}

static int send_to_process(struct child *child, int signal, siginfo_t *info)
{
        if (child->pid == 0) {
                child->pending_signal = signal;
                return 0;
        }
        return syscall(SYS_pidfd_send_signal, child->pidfd, signal, info, 0) == -1 ? -errno : 0;
}

int child_signal_process(struct child *child, int signal)
{
        return send_to_process(child, signal, nullptr);
}

int child_queue_signal(struct child *child, int signal)
{
        return send_to_process(child, signal, &(siginfo_t){.si_signo = signal, .si_code = SI_QUEUE});
}

void child_abandon_and_kill(struct child *child, uint64_t grace_ms)
{
        child->on_exit = nullptr;
        if (grace_ms == 0)
                child_signal(child, SIGKILL);
        else
                uv_timer_start(&child->kill_timer, on_kill_timer_expired, grace_ms, 0);
}

void child_detach(struct child *child)
{
        child->on_exit = nullptr;
        if (child->pid == 0)
                child->detached = true;
        else
                child_close(child);
}

int child_status_exec_errno(int status)
{
        return status >> STATUS_ERRNO_SHIFT;
}

const char *child_status_format(int status, char text[static CHILD_STATUS_TEXT_SIZE])
{
        if (child_status_exec_errno(status))
                snprintf(text, CHILD_STATUS_TEXT_SIZE, "cannot execute: %s",
                         strerror(child_status_exec_errno(status)));
        else if (WIFSIGNALED(status))
                snprintf(text, CHILD_STATUS_TEXT_SIZE, "killed by signal %d (%s)", WTERMSIG(status),
                         strsignal(WTERMSIG(status)));
        else
                snprintf(text, CHILD_STATUS_TEXT_SIZE, "exit status %d", WEXITSTATUS(status));
        return text;
}

const char *child_status_phrase(int status, char text[static CHILD_STATUS_TEXT_SIZE])
{
        int signal_number = 0;

        if (WIFSIGNALED(status))
                signal_number = WTERMSIG(status);
        else if (WEXITSTATUS(status) > 128 && sigabbrev_np(WEXITSTATUS(status) - 128))
                signal_number = WEXITSTATUS(status) - 128;
        if (signal_number)
                snprintf(text, CHILD_STATUS_TEXT_SIZE, "was killed by SIG%s (%d)",
                         sigabbrev_np(signal_number), signal_number);
        else
                snprintf(text, CHILD_STATUS_TEXT_SIZE, "exited with status %d", WEXITSTATUS(status));
        return text;
}

int child_pid(const struct child *child)
{
        return child->pid;
}
