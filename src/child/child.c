/* Tracks a child process in the libuv event loop, from its asynchronous creation (birth.h) to its exit. */
#include "child/child.h"

#include "child/birth.h"
#include "child/ordinary.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define ERROR_SHIFT 16 /* The errno of a failed start is stored above the bits of the wait status. */

struct child {
        struct birth *birth;
        pid_t pid; /* 0 until the process exists. */
        int pidfd;
        uv_poll_t born, exited;
        uv_timer_t grace;
        int handles; /* How many of the three handles above are open; closing the last frees the struct. */
        int signal;  /* A signal to send as soon as the process exists, or 0. */
        bool released;
        child_exit_fn *on_exit; /* NULL after child_forget() or child_release(). */
        void *user;
};

/* Returns a copy of the environment array, or NULL if memory runs out. For haven's own programs, adds
 * HAVEN_RELEASE so that they can detect a version mismatch (helper.c). */
static char **make_environment(const struct child_setup *setup)
{
        static char release[] = "HAVEN_RELEASE=" HAVEN_VERSION;
        const char *slash = strrchr(setup->argv[0], '/');
        size_t n = 0;

        while (setup->environment[n] != NULL)
                n++;
        char **environment = calloc(n + 2, sizeof(*environment));
        if (environment == NULL)
                return NULL;
        memcpy(environment, setup->environment, n * sizeof(*environment));
        if (slash != NULL && strncmp(slash + 1, "haven-", strlen("haven-")) == 0)
                environment[n] = release;
        return environment;
}

static int begin(const struct child_setup *setup, struct birth **ret_birth)
{
        int nothing = setup->stdin_fd == -1 ? open("/dev/null", O_RDONLY | O_CLOEXEC) : -1;
        int output = setup->output_fd > 0 ? setup->output_fd : STDERR_FILENO;
        const int fd[] = {setup->stdin_fd == -1 ? nothing : setup->stdin_fd, output, output, setup->extra_fd};
        char **environment = make_environment(setup);
        int error = environment ? birth_begin(setup->argv, environment, fd, setup->extra_fd == -1 ? 3 : 4,
                                              ret_birth)
                                : -ENOMEM;

        free(environment);
        if (nothing != -1)
                close(nothing);
        return error;
}

/* Resets the OOM score adjustment that the child has inherited. The parent does this on the child's behalf.
 * Errors are ignored, because an unprivileged haven-core has no OOM protection to pass on. */
static void make_ordinary(pid_t pid)
{
        char path[48];
        int fd;

        snprintf(path, sizeof(path), "/proc/%d/oom_score_adj", (int)pid);
        fd = open(path, O_WRONLY | O_CLOEXEC);
        if (fd == -1)
                return;
        if (write(fd, "0", 1) == -1)
                errno = 0;
        close(fd);
}

static void on_handle_closed(uv_handle_t *handle)
{
        struct child *child = handle->data;

        if (--child->handles > 0)
                return;
        if (child->pidfd != -1)
                close(child->pidfd);
        birth_forget(child->birth);
        free(child);
}

static void child_close(struct child *child)
{
        if (!uv_is_closing((uv_handle_t *)&child->born))
                uv_close((uv_handle_t *)&child->born, on_handle_closed);
        if (child->pidfd != -1)
                uv_close((uv_handle_t *)&child->exited, on_handle_closed);
        uv_close((uv_handle_t *)&child->grace, on_handle_closed);
}

static void end(struct child *child, int status)
{
        child_close(child);
        if (child->on_exit != NULL)
                child->on_exit(child->user, status);
}

static void on_exited(uv_poll_t *handle, int status, int events)
{
        struct child *child = handle->data;
        int wait_status = 0;
        pid_t r = waitpid(child->pid, &wait_status, WNOHANG);

        if (r == 0)
                return;
        if (r == -1) /* Other code has reaped the child, so its exit status is unknown. */
                wait_status = 0;
        end(child, wait_status | birth_error(child->birth) << ERROR_SHIFT);
}

static void on_grace_over(uv_timer_t *timer)
{
        child_signal(timer->data, SIGKILL);
}

static int watch(struct child *child)
{
        child->pidfd = (int)syscall(SYS_pidfd_open, child->pid, 0);
        if (child->pidfd == -1)
                return -errno;
        fcntl(child->pidfd, F_SETFD, FD_CLOEXEC);
        int error = uv_poll_init(child->born.loop, &child->exited, child->pidfd);
        if (error) {
                close(child->pidfd);
                child->pidfd = -1;
                return error;
        }
        child->handles++;
        child->exited.data = child;
        return uv_poll_start(&child->exited, UV_READABLE, on_exited);
}

/* Called when the process has been created or its creation has failed. */
static void on_born(uv_poll_t *handle, int status, int events)
{
        struct child *child = handle->data;
        int pid = birth_pid(child->birth), error = pid < 0 ? pid : 0;

        uv_close((uv_handle_t *)handle, on_handle_closed);
        if (!error) {
                child->pid = pid;
                make_ordinary(pid);
                if (child->signal)
                        child_signal(child, child->signal);
                if (child->released) {
                        child_close(child);
                        return;
                }
                error = watch(child);
        }
        if (!error)
                return;
        if (child->pid) { /* The exit of the process cannot be monitored, so kill it. */
                child_signal(child, SIGKILL);
                waitpid(child->pid, NULL, WNOHANG);
        }
        end(child, W_EXITCODE(ORDINARY_NOT_RUN, 0) | -error << ERROR_SHIFT);
}

int child_start(const struct child_setup *setup, struct child **ret_child)
{
        struct child *child = calloc(1, sizeof(*child));
        int error;

        if (child == NULL)
                return -ENOMEM;
        child->pidfd = -1;
        error = begin(setup, &child->birth);
        if (!error) {
                error = uv_poll_init(setup->loop, &child->born, birth_event(child->birth));
                if (error) /* This is very unlikely, because the descriptor is new. */
                        birth_forget(child->birth);
        }
        if (error) {
                free(child);
                return error;
        }
        uv_timer_init(setup->loop, &child->grace);
        child->born.data = child->grace.data = child;
        child->handles = 2;
        child->on_exit = setup->on_exit;
        child->user = setup->user;
        uv_poll_start(&child->born, UV_READABLE, on_born);
        *ret_child = child;
        return 0;
}

void child_signal(struct child *child, int signal)
{
        if (child->pid == 0) { /* on_born() sends the signal once the process exists. */
                child->signal = signal;
                return;
        }
        /* Signal the child's process group, or only the child if that group does not exist yet. The signal
         * cannot reach an unrelated process, because the child has not been reaped and its PID therefore
         * cannot have been reused. */
        if (kill(-child->pid, signal) == -1)
                (void)kill(child->pid, signal);
}

void child_forget(struct child *child, uint64_t grace_ms)
{
        child->on_exit = NULL;
        if (grace_ms == 0)
                child_signal(child, SIGKILL);
        else
                uv_timer_start(&child->grace, on_grace_over, grace_ms, 0);
}

void child_release(struct child *child)
{
        child->on_exit = NULL;
        if (child->pid == 0)
                child->released = true;
        else
                child_close(child);
}

int child_status_error(int status)
{
        return status >> ERROR_SHIFT;
}

const char *child_status_format(int status, char text[static CHILD_STATUS_TEXT])
{
        if (child_status_error(status))
                snprintf(text, CHILD_STATUS_TEXT, "cannot execute: %s", strerror(child_status_error(status)));
        else if (WIFSIGNALED(status))
                snprintf(text, CHILD_STATUS_TEXT, "killed by signal %d (%s)", WTERMSIG(status),
                         strsignal(WTERMSIG(status)));
        else
                snprintf(text, CHILD_STATUS_TEXT, "exit status %d", WEXITSTATUS(status));
        return text;
}

int child_pid(const struct child *child)
{
        return child->pid;
}
