/* The main program and the event loop of the supervisor, havend. */
#include "daemon/supervisor/supervisor.h"

#include "base/log.h"
#include "daemon/supervisor/cgroup.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

/* Polling interval during a forced release. SIGCHLD reports the exit of children, but not of descendants that
 * have not been reparented to the supervisor yet. */
#define CLEAR_LOOK span_ms(10)

static void timers_set(const struct supervisor *s, instant now)
{
        instant due = watchdog_due(s);

        if (!s->core && !s->clearing && !s->done)
                due = instant_min(due, s->restart_at);
        if (s->stopping && !s->done)
                due = instant_min(due, s->stop_until);
        if (s->handing_over)
                due = instant_min(due, s->handover_until);
        if (s->clearing)
                due = instant_min(due, instant_add(now, CLEAR_LOOK));
        timer_set(s->timer, due);
        /* haven-core sets this timer too, and this call may overwrite a later time that it has just set. That
         * is harmless: the supervisor then wakes early and finds the lease renewed. */
        timer_set(s->lease, s->lease_due);
}

static void children_reap(struct supervisor *s)
{
        int status;
        pid_t pid;

        while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
                if (pid == s->core)
                        core_died(s, status, instant_now());
}

static void on_signal(struct supervisor *s)
{
        struct signalfd_siginfo info;

        while (read(s->signals, &info, sizeof(info)) == (ssize_t)sizeof(info)) {
                switch (info.ssi_signo) {
                case SIGCHLD: break; /* Signals can be merged, so every iteration reaps children. */
                case SIGHUP:
                        if (s->core && s->core_ready)
                                kill(s->core, SIGHUP);
                        break;
                case SIGTERM:
                case SIGINT: core_stop(s, s->stopping, instant_now()); break;
                default: break;
                }
        }
}

static void turn(struct supervisor *s)
{
        uint64_t count;
        enum { SIGNALS, TIMER, LEASE, WATCH, CONTROL, FDS };
        struct pollfd fds[FDS] = {
                [SIGNALS] = {.fd = s->signals, .events = POLLIN},
                [TIMER] = {.fd = s->timer, .events = POLLIN},
                [LEASE] = {.fd = s->lease, .events = POLLIN},
                [WATCH] = {.fd = s->watch, .events = POLLIN},
                [CONTROL] = {.fd = s->control, .events = POLLIN}, /* poll(2) ignores -1 */
        };

        timers_set(s, instant_now());
        if (poll(fds, FDS, -1) == -1 && errno != EINTR) {
                log_error("havend cannot wait for events, because the system call poll() failed: %s",
                          strerror(errno));
                return;
        }
        if (fds[TIMER].revents && read(s->timer, &count, sizeof(count)) == -1)
                /* The timer was set again after it fired, so there is nothing to read. That is not an
                 * error. */
                count = 0;
        if (fds[LEASE].revents && read(s->lease, &count, sizeof(count)) == -1)
                count = 0;
        if (fds[WATCH].revents && read(s->watch, &count, sizeof(count)) == -1)
                count = 0;
        if (fds[CONTROL].revents)
                core_hear(s);
        if (fds[SIGNALS].revents)
                on_signal(s);
        children_reap(s);

        instant now = instant_now();
        release_watch(s, now);
        watchdog_turn(s, now);
        if (s->clearing)
                release_clear(s, now);
        if (s->handing_over && s->core && instant_reached(now, s->handover_until)) {
                kill(s->core, SIGKILL);
                s->handover_until =
                        /* The signal is sent only once. Leaving the deadline in the past would make this loop
                         * spin, and on a machine with one CPU the killed process could then never run to
                         * exit. */
                        INSTANT_NEVER;
        }
        if (s->stopping && !s->done && instant_reached(now, s->stop_until))
                core_stop(s, true, now);
        if (!s->core && !s->done && !s->clearing && instant_reached(now, s->restart_at))
                core_start(s, now);
}

static void finish(struct supervisor *s)
{
        const char *root = s->ledger->cgroup_root;

        if (s->detached) {
                lock_drop(s);
                return;
        }
        watchdog_end(s);
        if (root[0] != '\0') {
                int error = cgroup_clear(root);
                if (error)
                        log_warning(
                                "cannot remove cgroup %s during shutdown: %s; check whether processes are still running in it",
                                root, strerror(-error));
        }
        release_gate(s);
        lock_drop(s);
        if (s->ready_once)
                log_info("stopped");
}

static int serve(struct supervisor *s)
{
        while (!s->done || s->clearing)
                turn(s);
        finish(s);
        return s->exit_status;
}

/* Executes haven-witness with the same arguments. A witness needs no supervisor, because it holds no
 * resources. */
static int become_witness(char **argv)
{
        char path[PATH_SIZE];
        int error = path_program("haven-witness", path);

        if (!error) {
                execv(path, argv);
                error = -errno;
        }
        fprintf(stderr, "havend: cannot run haven-witness: %s; check that haven-witness is installed\n",
                strerror(-error));
        return HAVEND_EXIT_FAILURE;
}

int main(int argc, char **argv)
{
        struct supervisor s = {
                .lock = -1,
                .state_lock = -1,
                .parent = -1,
                .control = -1,
                .former_core = -1,
                .former = -1,
                .restart_at = INSTANT_NEVER,
                .lease_due = INSTANT_NEVER,
                .watchdog = -1,
                .reset_at = INSTANT_NEVER,
        };

        for (int i = 1; i < argc; i++)
                if (strcmp(argv[i], "--witness") == 0)
                        return become_witness(argv);
        switch (options_parse(argc, argv, stdout, stderr, &s.options)) {
        case OPTIONS_RUN: break;
        case OPTIONS_DONE: return HAVEND_EXIT_OK;
        case OPTIONS_WRONG: return HAVEND_EXIT_CONFIG;
        }
        path_self(argv[0], s.program);
        if (s.options.ledger_layout)
                return handover_rehearse(&s);
        if (handover_found()) {
                handover_resume(&s);
                return serve(&s);
        }
        /* Until the startup is complete, log to the terminal. In the background, only warnings and errors are
         * shown. */
        log_open("havend", true, s.options.foreground ? LOG_LEVEL_INFO : LOG_LEVEL_WARNING);
        if (!s.options.foreground)
                daemon_begin(&s);
        int status = supervisor_setup(&s);
        if (status)
                return status;
        core_start(&s, instant_now());
        return serve(&s);
}
