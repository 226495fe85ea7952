/* haven-core's side of the communication with the supervisor, and two helper functions that both processes
 * use. */
#include "state/supervisor_ipc.h"

#include "base/parse.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

static int take_fd_from_env(const char *name)
{
        const char *text = getenv(name);
        uint64_t fd;

        if (!text)
                return -ENOENT;
        if (!number_parse(text, 0, INT_MAX, &fd))
                return -EINVAL;
        if (fcntl((int)fd, F_SETFD, FD_CLOEXEC) == -1)
                return -errno;
        unsetenv(name);
        return (int)fd;
}

int supervisor_ipc_open(struct supervisor_ipc *ret_inheritance)
{
        struct supervisor_ipc in = {.liveness_fd = take_fd_from_env(ENV_LIVENESS_FD),
                                    .control_fd = take_fd_from_env(ENV_CONTROL_FD)};
        int ledger_fd = take_fd_from_env(ENV_SHARED_STATE_FD);

        if (ledger_fd < 0 || in.liveness_fd < 0 || in.control_fd < 0)
                return ledger_fd < 0 ? ledger_fd : in.liveness_fd < 0 ? in.liveness_fd : in.control_fd;
        int error = shared_state_map(ledger_fd, &in.shared);
        if (error)
                return error;
        if (in.shared->wake_fd != -1 && fcntl(in.shared->wake_fd, F_SETFD, FD_CLOEXEC) == -1)
                return -errno;
        in.shared_fd = ledger_fd;
        in.lease_fd = take_fd_from_env(ENV_LEASE_FD);
        if (in.lease_fd < 0)
                return in.lease_fd;
        const char *program = getenv(ENV_HAVEND_PATH);
        if (program)
                text_copy(in.program, sizeof(in.program), program);
        unsetenv(ENV_HAVEND_PATH);
        *ret_inheritance = in;
        return 0;
}

void supervisor_ipc_renew_lease(const struct supervisor_ipc *in, instant lease_end)
{
        bool was_detached = shared_state_is_detached(in->shared);

        /* Store the lease before the timer is changed, because the supervisor reads the lease when the timer
         * wakes it. */
        shared_state_set_lease_end(in->shared, lease_end);
        /* The node was detached and had no lease, so the supervisor may be about to disarm the lease timer.
         * Wake the supervisor, so that it sees the new lease. */
        if (was_detached)
                shared_state_wake_supervisor(in->shared);
        supervisor_set_timerfd(in->lease_fd, instant_add(lease_end, FORCED_RELEASE_DELAY));
}

int supervisor_ipc_send(const struct supervisor_ipc *in, const char *line)
{
        char text[32];
        int n = snprintf(text, sizeof(text), "%s\n", line);

        /* The line is so short that it always fits into the socket's buffer. */
        return send(in->control_fd, text, (size_t)n, MSG_NOSIGNAL | MSG_DONTWAIT) == -1 ? -errno : 0;
}

void supervisor_set_timerfd(int fd, instant due)
{
        struct itimerspec spec = {0};

        if (due.us != INSTANT_NEVER.us) {
                spec.it_value.tv_sec = due.us / 1000000;
                /* Add 1 ns, because a time of zero would disarm the timer. */
                spec.it_value.tv_nsec = due.us % 1000000 * 1000 + 1;
        }
        timerfd_settime(fd, TFD_TIMER_ABSTIME, &spec, nullptr);
}

void supervisor_detach_stdio(void)
{
        int null = open("/dev/null", O_RDWR | O_CLOEXEC);

        if (null == -1)
                return;
        for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
                dup2(null, fd);
        if (null > STDERR_FILENO)
                close(null);
}
