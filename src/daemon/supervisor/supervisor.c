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

/* Polling interval while the groups' processes are being killed. SIGCHLD reports the exit of children, but
 * not of descendants that have not been reparented to the supervisor yet. */
#define KILL_POLL_INTERVAL  span_ms(10)
#define HELPER_EXIT_TIMEOUT span_s(1)

static void arm_timers(const struct supervisor *s, instant now)
{
        instant due = watchdog_next_deadline(s);

        if (!s->core && !s->killing && !s->done)
                due = instant_min(due, s->restart_at);
        if (s->stopping && !s->done)
                due = instant_min(due, s->stop_until);
        if (s->replacing_core)
                due = instant_min(due, s->old_core_exit_deadline);
        if (s->killing)
                due = instant_min(due, instant_add(now, KILL_POLL_INTERVAL));
        supervisor_set_timerfd(s->timer, due);
        /* haven-core sets this timer too, and this call may overwrite a later time that it has just set. That
         * is harmless: the supervisor then wakes early and finds the lease renewed. */
        supervisor_set_timerfd(s->lease_timer, s->lease_due);
}

static void reap_children(struct supervisor *s)
{
        int status;
        pid_t pid;

        while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
                if (pid == s->core)
                        supervisor_on_core_exit(s, status, instant_now());
}

static void on_signal(struct supervisor *s)
{
        struct signalfd_siginfo info;

        while (read(s->signals, &info, sizeof(info)) == (ssize_t)sizeof(info)) {
                switch (info.ssi_signo) {
                /* Nothing to do here. SIGCHLD signals can be merged, so every loop iteration reaps children
                 * anyway. */
                case SIGCHLD: break;
                case SIGHUP:
                        if (s->core && s->core_ready)
                                kill(s->core, SIGHUP);
                        break;
                case SIGTERM:
                case SIGINT: supervisor_stop_core(s, s->stopping, instant_now()); break;
                default: break;
                }
        }
}

static void run_loop_iteration(struct supervisor *s)
{
        uint64_t count;
        enum { SIGNALS, TIMER, LEASE, WATCH, CONTROL, FDS };
        struct pollfd fds[FDS] = {
                [SIGNALS] = {.fd = s->signals, .events = POLLIN},
                [TIMER] = {.fd = s->timer, .events = POLLIN},
                [LEASE] = {.fd = s->lease_timer, .events = POLLIN},
                [WATCH] = {.fd = s->wake_fd, .events = POLLIN},
                [CONTROL] = {.fd = s->control, .events = POLLIN}, /* poll(2) ignores -1 */
        };

        arm_timers(s, instant_now());
        if (poll(fds, FDS, -1) == -1 && errno != EINTR) {
                log_error("havend cannot wait for events, because the system call poll() failed: %s",
                          strerror(errno));
                return;
        }
        if (fds[TIMER].revents && read(s->timer, &count, sizeof(count)) == -1)
                /* The timer was set again after it fired, so there is nothing to read. That is not an
                 * error. */
                count = 0;
        if (fds[LEASE].revents && read(s->lease_timer, &count, sizeof(count)) == -1)
                count = 0;
        if (fds[WATCH].revents && read(s->wake_fd, &count, sizeof(count)) == -1)
                count = 0;
        if (fds[CONTROL].revents)
                supervisor_read_core_status(s);
        if (fds[SIGNALS].revents)
                on_signal(s);
        reap_children(s);

        instant now = instant_now();
        supervisor_enforce_lease(s, now);
        watchdog_update(s, now);
        if (s->killing)
                supervisor_kill_leftover_processes(s, now);
        if (s->replacing_core && s->core && instant_reached(now, s->old_core_exit_deadline)) {
                kill(s->core, SIGKILL);
                s->old_core_exit_deadline =
                        /* Clear the deadline after sending SIGKILL. A deadline in the past would make this
                         * real-time loop spin, and on a machine with one CPU the killed process could then
                         * never run to exit. */
                        INSTANT_NEVER;
        }
        if (s->stopping && !s->done && instant_reached(now, s->stop_until))
                supervisor_stop_core(s, true, now);
        if (!s->core && !s->done && !s->killing && instant_reached(now, s->restart_at))
                supervisor_start_core(s, now);
}

/* The helpers exit shortly after haven-core, and have then been reparented to the supervisor. systemd would
 * kill and report those that outlive it. */
static void wait_for_helpers(const struct supervisor *s)
{
        instant deadline = instant_add(instant_now(), HELPER_EXIT_TIMEOUT);
        struct signalfd_siginfo info;
        pid_t pid;

        while ((pid = waitpid(-1, nullptr, WNOHANG)) != -1) {
                if (pid > 0 || read(s->signals, &info, sizeof(info)) > 0)
                        continue;
                instant now = instant_now();
                if (instant_reached(now, deadline)) {
                        log_info("havend is exiting, although some of its child processes are still running");
                        return;
                }
                (void)poll(&(struct pollfd){.fd = s->signals, .events = POLLIN}, 1,
                           (int)span_to_ms(span_between(now, deadline)) + 1);
        }
}

static void clean_up_on_exit(struct supervisor *s)
{
        const char *root = s->shared->cgroup_root;

        if (s->detached) {
                lock_file_release(s);
                return;
        }
        watchdog_shutdown(s);
        if (root[0] != '\0') {
                int error = cgroup_kill_and_remove(root);
                if (error)
                        log_warning(
                                "cannot remove cgroup %s during shutdown: %s; check whether processes are still running in it",
                                root, strerror(-error));
        }
        supervisor_remove_lease_gate(s);
        wait_for_helpers(s);
        lock_file_release(s);
        if (s->startup_complete)
                log_info("stopped");
}

static int run_event_loop(struct supervisor *s)
{
        while (!s->done || s->killing)
                run_loop_iteration(s);
        clean_up_on_exit(s);
        return s->exit_status;
}

/* Executes haven-witness with the same arguments. A witness needs no supervisor, because it holds no
 * resources. */
static int exec_witness(char **argv)
{
        char path[PATH_SIZE];
        int error = path_find_program("haven-witness", path);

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
                .fallback_core_fd = -1,
                .fallback_exe_fd = -1,
                .restart_at = INSTANT_NEVER,
                .lease_due = INSTANT_NEVER,
                .watchdog = -1,
                .reset_at = INSTANT_NEVER,
        };

        for (int i = 1; i < argc; i++)
                if (strcmp(argv[i], "--witness") == 0)
                        return exec_witness(argv);
        switch (options_parse(argc, argv, stdout, stderr, &s.options)) {
        case OPTIONS_RUN: break;
        case OPTIONS_DONE: return HAVEND_EXIT_OK;
        case OPTIONS_INVALID: return HAVEND_EXIT_CONFIG;
        }
        path_own_executable(argv[0], s.program);
        if (s.options.shared_state_version)
                return supervisor_reexec_dry_run(&s);
        if (supervisor_was_reexecuted()) {
                supervisor_resume_after_reexec(&s);
                return run_event_loop(&s);
        }
        /* Until the startup is complete, log to the terminal. In the background, only warnings and errors are
         * shown. */
        log_open("havend", true, s.options.foreground ? LOG_LEVEL_INFO : LOG_LEVEL_WARNING);
        if (!s.options.foreground)
                supervisor_daemonize(&s);
        int status = supervisor_setup(&s);
        if (status)
                return status;
        supervisor_start_core(&s, instant_now());
        return run_event_loop(&s);
}
