/* The supervisor's handling of haven-core: starts it, reads its status lines, restarts it when it exits, and
 * stops it at shutdown. */
#include "daemon/supervisor/supervisor.h"

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/file.h"
#include "base/log.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* If haven-core has run for this long, its exit is not treated as a startup failure, and it is restarted
 * immediately. */
#define CORE_STABLE_UPTIME span_s(1)
/* During a shutdown, haven-core reports periodically that resources are still stopping. If no such report
 * arrives for STOP_TIMEOUT, the supervisor stops everything by force. systemd waits STOP_MARGIN longer; the
 * sum matches TimeoutStopSec in havend.service. */
#define STOP_TIMEOUT span_s(90)
#define STOP_MARGIN  span_s(10)

/* The delay before haven-core is restarted, depending on how many times in a row it has exited soon after its
 * start. The first delays are short enough for the restart to happen before the lease expires. */
static const int64_t restart_delay_ms[] = {0, 10, 100, 1000};

static void pass_fd_to_child(int fd, const char *name)
{
        char text[16];

        fcntl(fd, F_SETFD, 0);
        if (name) {
                snprintf(text, sizeof(text), "%d", fd);
                setenv(name, text, 1);
        }
}

static void restore_oom_score(const struct supervisor *s)
{
        int error = s->oom_adjust[0] ? file_write_value("/proc/self/oom_score_adj", s->oom_adjust) : 0;

        if (error)
                log_debug("cannot set oom_score_adj for the haven-core process: %s", strerror(-error));
}

/* Runs in the forked child: undoes the settings that are meant only for the supervisor, and executes
 * haven-core. */
[[noreturn]] static void exec_core(const struct supervisor *s, int control, pid_t supervisor)
{
        char *argv[OPTIONS_ARGV_SIZE];
        sigset_t none;

        /* Leave the terminal's session, so that Ctrl-C reaches only the supervisor, which then stops
         * haven-core. */
        setsid();
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        if (getppid() != supervisor)
                _exit(HAVEND_EXIT_FAILURE);
        restore_oom_score(s);
        pass_fd_to_child(s->shared_fd, ENV_SHARED_STATE_FD);
        pass_fd_to_child(s->liveness_read, ENV_LIVENESS_FD);
        pass_fd_to_child(control, ENV_CONTROL_FD);
        pass_fd_to_child(s->lease_timer, ENV_LEASE_FD);
        /* No environment variable is needed; haven-core finds this descriptor number in shared memory. */
        pass_fd_to_child(s->wake_fd, nullptr);
        setenv(ENV_HAVEND_PATH, s->program, 1);
        /* Only the supervisor may send notifications to systemd, because the unit has NotifyAccess=main. */
        unsetenv("NOTIFY_SOCKET");
        options_to_argv(&s->options, s->core_program, argv);
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, nullptr);
        if (s->use_fallback)
                fexecve(s->fallback_core_fd, argv, environ);
        execv(s->core_program, argv);
        log_error("cannot start the haven-core process: cannot run %s: %s", s->core_program, strerror(errno));
        _exit(HAVEND_EXIT_NO_CORE);
}

bool supervisor_start_core(struct supervisor *s, instant now)
{
        pid_t self = getpid();
        int pair[2];

        assert(s->core == 0);
        s->restart_at = instant_add(now, span_ms(1000));
        if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) == -1) {
                log_error("cannot create a socket for starting haven-core: %s; retrying in 1 s",
                          strerror(errno));
                return false;
        }
        s->shared->core++;
        shared_state_set_next_wakeup(s->shared, INSTANT_LONG_AGO);
        pid_t pid = fork();
        if (pid == 0)
                exec_core(s, pair[1], self);
        close(pair[1]);
        if (pid == -1) {
                log_error("cannot fork a process for haven-core: %s; retrying in 1 s", strerror(errno));
                close(pair[0]);
                return false;
        }
        /* A successor must renew the lease before it expires, so it must not wait for a processor while it loads
         * and reads the configuration. haven-core reports it if the priority is unavailable. */
        if (s->shared->core > 1)
                (void)sched_setscheduler(pid, SCHED_RR | SCHED_RESET_ON_FORK,
                                         &(struct sched_param){.sched_priority = PRIORITY_CORE});
        s->core = pid;
        s->control = pair[0];
        s->line_length = 0;
        s->core_ready = false;
        s->core_sent_stopped = s->core_sent_detached = false;
        s->core_started = now;
        s->restart_at = INSTANT_NEVER;
        lock_file_record_core_pid(s);
        return true;
}

static void extend_stop_timeout(struct supervisor *s)
{
        char text[64];

        if (!s->stopping)
                return;
        s->stop_until = instant_add(instant_now(), STOP_TIMEOUT);
        text_format(text, sizeof(text), "EXTEND_TIMEOUT_USEC=%lld",
                    (long long)span_add(STOP_TIMEOUT, STOP_MARGIN).us);
        supervisor_notify_systemd(text);
}

static void on_status_line(struct supervisor *s, const char *line)
{
        if (strcmp(line, CORE_MSG_READY) == 0) {
                s->core_ready = true;
                supervisor_report_ready(s);
                /* If havend is shutting down, this haven-core was started only to stop the resources of its
                 * predecessor cleanly. It can now handle SIGTERM, so tell it to begin. */
                if (s->stopping)
                        kill(s->core, SIGTERM);
        } else if (strcmp(line, CORE_MSG_STOPPED) == 0) {
                s->core_sent_stopped = true;
        } else if (strcmp(line, CORE_MSG_DETACHED) == 0) {
                s->core_sent_detached = true;
        } else if (strcmp(line, CORE_MSG_STOPPING) == 0) {
                extend_stop_timeout(s);
        } else if (strcmp(line, CORE_MSG_RESTART) == 0) {
                supervisor_reexec(s);
        } else {
                log_warning(
                        "the haven-core process sent the unknown request '%s' to havend, so the two are probably from different releases; run 'haven restart'",
                        line);
        }
}

bool supervisor_read_core_status(struct supervisor *s)
{
        char bytes[64];
        ssize_t n = recv(s->control, bytes, sizeof(bytes), MSG_DONTWAIT);

        if (n == -1 && (errno == EAGAIN || errno == EINTR))
                return false;
        if (n <= 0) { /* The socket is closed; SIGCHLD will report the exit. */
                cleanup_close(&s->control);
                return false;
        }
        for (ssize_t i = 0; i < n; i++) {
                if (bytes[i] != '\n') {
                        if (s->line_length < sizeof(s->line) - 1)
                                s->line[s->line_length++] = bytes[i];
                        continue;
                }
                s->line[s->line_length] = '\0';
                s->line_length = 0;
                on_status_line(s, s->line);
        }
        return true;
}

static const char *format_wait_status(int status, char *text, size_t size)
{
        if (WIFSIGNALED(status))
                snprintf(text, size, "killed by signal %d (%s)%s", WTERMSIG(status),
                         strsignal(WTERMSIG(status)), WCOREDUMP(status) ? ", core dumped" : "");
        else
                snprintf(text, size, "exited with status %d", WEXITSTATUS(status));
        return text;
}

static void request_exit(struct supervisor *s, int exit_status)
{
        s->done = true;
        s->exit_status = exit_status;
}

/* Handles a clean exit of haven-core. Any resource that the shared memory still lists has been overlooked,
 * and is released by force. */
static void handle_clean_exit(struct supervisor *s, int exit_status)
{
        if (supervisor_has_active_resources(s))
                supervisor_force_release(
                        s, "the haven-core process exited without stopping all resources of its groups");
        request_exit(s, exit_status);
}

/* Handles the exit of haven-core after `haven detach`. If havend must stop or cannot detach, another
 * haven-core is started, which adopts the groups and rejoins the cluster. */
static void handle_detach_exit(struct supervisor *s, instant now)
{
        s->detached = !s->stopping && !atomic_load(&s->shared->reset_wanted) && supervisor_detach(s);
        if (s->detached)
                request_exit(s, HAVEND_EXIT_DETACHED);
        else
                s->restart_at = now;
}

/* Decides whether to fall back to the previous haven-core executable, because the new one has failed right
 * after `haven restart`. The previous one is known to work, and can still adopt the running resources while
 * the lease lasts. */
static bool try_fallback_executable(struct supervisor *s, const char *how, bool exited_early)
{
        if (s->fallback_core_fd == -1 || s->use_fallback)
                return false;
        if (!exited_early) { /* The new executable has run long enough to be trusted. */
                cleanup_close(&s->fallback_core_fd);
                return false;
        }
        log_error(
                "restart: the new version of the haven-core process failed at startup (%s); reverting to the previous version",
                how);
        s->use_fallback = true;
        return true;
}

/* haven-core exits with status 0 if it wants to be restarted, for example after a change of the membership. */
static void schedule_restart(struct supervisor *s, int status, const char *how, instant now)
{
        char delay[DURATION_TEXT_SIZE];
        bool exited_early = instant_before(now, instant_add(s->core_started, CORE_STABLE_UPTIME));

        if (try_fallback_executable(s, how, exited_early)) {
                s->restart_at = now;
                return;
        }
        s->early_exits = exited_early ? s->early_exits + 1 : 0;
        size_t last = ARRAY_SIZE(restart_delay_ms) - 1, step = s->early_exits ? s->early_exits - 1 : 0;
        span wait = span_ms(restart_delay_ms[step > last ? last : step]);
        s->restart_at = instant_add(now, wait);
        if (status == 0)
                log_info(
                        "the haven-core process exited for a planned restart; havend is restarting it while services keep running");
        else if (wait.us == 0)
                log_warning(
                        "the haven-core process ended unexpectedly (%s); havend is restarting it while services keep running",
                        how);
        else
                log_error(
                        "the haven-core process ended unexpectedly (%s); it has exited %u times in a row within 1 s of starting; restarting it in %s",
                        how, s->early_exits, duration_format(wait, delay));
}

void supervisor_on_core_exit(struct supervisor *s, int status, instant now)
{
        char how[80];
        pid_t pid = s->core;

        while (s->control != -1 && supervisor_read_core_status(s))
                ; /* Read the remaining status lines. */
        cleanup_close(&s->control);
        s->core = 0;
        format_wait_status(status, how, sizeof(how));
        if (s->replacing_core) {
                log_info(
                        "restart: core pid %d %s; havend is starting a new haven-core process while services keep running",
                        (int)pid, how);
                s->replacing_core = s->use_fallback = false;
                s->restart_at = now;
                return;
        }
        if (s->core_sent_detached && !s->killing) {
                handle_detach_exit(s, now);
        } else if (status == 0 && (s->stopping || s->core_sent_stopped)) {
                log_info("the haven-core process (pid %d) exited normally", (int)pid);
                handle_clean_exit(s, HAVEND_EXIT_OK);
        } else if (s->core_sent_stopped && WIFEXITED(status) && WEXITSTATUS(status) == HAVEND_EXIT_CONFIG) {
                log_error(
                        "havend stops, because this node cannot join the cluster; see the preceding messages for the cause");
                handle_clean_exit(s, HAVEND_EXIT_CONFIG);
        } else if (s->killing) {
                /* The supervisor has killed haven-core while stopping the groups by force. haven-core is
                 * restarted as soon as all killed processes are gone. */
                s->restart_at = now;
        } else if (s->stopping && !supervisor_has_active_resources(s)) {
                log_info(
                        "the haven-core process ended during shutdown (%s); it was running no resources, so nothing needs to be cleaned up",
                        how);
                request_exit(s, HAVEND_EXIT_OK);
        } else if (!s->startup_complete) {
                /* haven-core has already printed the reason. */
                log_error(
                        "havend cannot start, because its haven-core process ended during startup (%s); see the preceding messages for the cause",
                        how);
                s->detached = shared_state_is_detached(s->shared) && supervisor_detach(s);
                request_exit(s, WIFEXITED(status) && status != 0 ? WEXITSTATUS(status) : HAVEND_EXIT_FAILURE);
        } else {
                schedule_restart(s, status, how, now);
        }
}

void supervisor_stop_core(struct supervisor *s, bool again, instant now)
{
        if (again) {
                supervisor_force_release(s, instant_reached(now, s->stop_until)
                                                    ? "the shutdown has made no progress for 90 s"
                                                    : "a second stop request was received");
                request_exit(s, HAVEND_EXIT_FAILURE);
                return;
        }
        log_info("stopping: handing over the groups to other nodes before exiting");
        supervisor_notify_systemd("STOPPING=1");
        s->stopping = true;
        s->stop_until = instant_add(now, STOP_TIMEOUT);
        /* A haven-core that is not ready yet has no handler for SIGTERM, and would die without stopping
         * anything. If there are resources to stop, leave it to on_status_line() to send the signal once
         * haven-core is ready. */
        if (s->core && (s->core_ready || !supervisor_has_active_resources(s)))
                kill(s->core, SIGTERM);
        else if (!s->core && !supervisor_has_active_resources(s))
                request_exit(s, HAVEND_EXIT_OK);
}
