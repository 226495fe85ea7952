/* The supervisor's handling of haven-core: starts it, reads its status lines, restarts it when it exits, and
 * stops it at shutdown. */
#include "daemon/supervisor/supervisor.h"

#include "base/duration.h"
#include "base/log.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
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
#define CORE_SETTLED span_s(1)
/* A clean shutdown is given up, and everything is released by force, if haven-core has not reported a
 * stopping resource for this long. systemd waits STOP_MARGIN longer; the sum matches TimeoutStopSec in
 * havend.service. */
#define STOP_TIMEOUT span_s(90)
#define STOP_MARGIN  span_s(10)

/* The delay before haven-core is restarted, depending on how many times in a row it has exited soon after its
 * start. The first delays are short enough for the restart to happen before the lease expires. */
static const int64_t restart_delay_ms[] = {0, 10, 100, 1000};

static void fd_inherit(int fd, const char *name)
{
        char text[16];

        fcntl(fd, F_SETFD, 0);
        if (name) {
                snprintf(text, sizeof(text), "%d", fd);
                setenv(name, text, 1);
        }
}

static void oom_restore(const struct supervisor *s)
{
        if (s->oom_adjust[0] == '\0')
                return;
        int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
        if (fd == -1)
                return;
        if (write(fd, s->oom_adjust, strlen(s->oom_adjust)) == -1)
                log_debug("cannot set oom_score_adj for the haven-core process: %s", strerror(errno));
        close(fd);
}

/* Runs in the forked child: undoes the settings that are meant only for the supervisor, and executes
 * haven-core. */
static _Noreturn void core_become(const struct supervisor *s, int control, pid_t supervisor)
{
        char *argv[OPTIONS_ARGV];
        sigset_t none;

        setsid(); /* Only the supervisor receives Ctrl-C, so haven-core is signaled once. */
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        if (getppid() != supervisor)
                _exit(HAVEND_EXIT_FAILURE);
        oom_restore(s);
        fd_inherit(s->ledger_fd, INHERIT_LEDGER);
        fd_inherit(s->life_read, INHERIT_LIFE);
        fd_inherit(control, INHERIT_CONTROL);
        fd_inherit(s->lease, INHERIT_LEASE);
        fd_inherit(s->watch, NULL); /* Its number is in the shared memory. */
        setenv(INHERIT_PROGRAM, s->program, 1);
        /* Only the supervisor may send notifications to systemd, because the unit has NotifyAccess=main. */
        unsetenv("NOTIFY_SOCKET");
        options_argv(&s->options, s->core_program, argv);
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, NULL);
        if (s->use_former)
                fexecve(s->former_core, argv, environ);
        execv(s->core_program, argv);
        log_error("cannot start the haven-core process: cannot run %s: %s", s->core_program, strerror(errno));
        _exit(HAVEND_EXIT_NO_CORE);
}

bool core_start(struct supervisor *s, instant now)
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
        s->ledger->core++;
        ledger_turn_set(s->ledger, INSTANT_LONG_AGO);
        pid_t pid = fork();
        if (pid == 0)
                core_become(s, pair[1], self);
        close(pair[1]);
        if (pid == -1) {
                log_error("cannot fork a process for haven-core: %s; retrying in 1 s", strerror(errno));
                close(pair[0]);
                return false;
        }
        s->core = pid;
        s->control = pair[0];
        s->line_length = 0;
        s->core_ready = false;
        s->core_said_stopped = s->core_said_detached = false;
        s->core_started = now;
        s->restart_at = INSTANT_NEVER;
        lock_note_core(s);
        return true;
}

static void extend_stop(struct supervisor *s)
{
        char text[64];

        if (!s->stopping)
                return;
        s->stop_until = instant_add(instant_now(), STOP_TIMEOUT);
        text_format(text, sizeof(text), "EXTEND_TIMEOUT_USEC=%lld",
                    (long long)span_add(STOP_TIMEOUT, STOP_MARGIN).us);
        notify(text);
}

static void on_line(struct supervisor *s, const char *line)
{
        if (strcmp(line, SAY_READY) == 0) {
                s->core_ready = true;
                daemon_ready(s);
                /* During a shutdown, this haven-core was started only to stop the resources of its
                 * predecessor cleanly. Tell it to do so now that it is ready. */
                if (s->stopping)
                        kill(s->core, SIGTERM);
        } else if (strcmp(line, SAY_STOPPED) == 0) {
                s->core_said_stopped = true;
        } else if (strcmp(line, SAY_DETACHED) == 0) {
                s->core_said_detached = true;
        } else if (strcmp(line, SAY_STOPPING) == 0) {
                extend_stop(s);
        } else if (strcmp(line, SAY_RESTART) == 0) {
                handover(s);
        } else {
                log_warning(
                        "the haven-core process sent the unknown request '%s' to havend, so the two are probably from different releases; run 'haven restart'",
                        line);
        }
}

bool core_hear(struct supervisor *s)
{
        char bytes[64];
        ssize_t n = recv(s->control, bytes, sizeof(bytes), MSG_DONTWAIT);

        if (n == -1 && (errno == EAGAIN || errno == EINTR))
                return false;
        if (n <= 0) { /* The socket is closed; SIGCHLD will report the exit. */
                close(s->control);
                s->control = -1;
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
                on_line(s, s->line);
        }
        return true;
}

static const char *status_text(int status, char *text, size_t size)
{
        if (WIFSIGNALED(status))
                snprintf(text, size, "killed by signal %d (%s)%s", WTERMSIG(status),
                         strsignal(WTERMSIG(status)), WCOREDUMP(status) ? ", core dumped" : "");
        else
                snprintf(text, size, "exited with status %d", WEXITSTATUS(status));
        return text;
}

static void end(struct supervisor *s, int exit_status)
{
        s->done = true;
        s->exit_status = exit_status;
}

/* Handles a clean exit of haven-core. Any resource that the shared memory still lists has been overlooked,
 * and is released by force. */
static void core_left(struct supervisor *s)
{
        if (release_wanted(s))
                release_everything(
                        s, "the haven-core process exited without stopping all resources of its groups");
        end(s, HAVEND_EXIT_OK);
}

/* Handles the exit of haven-core after `haven detach`. If havend must stop or cannot detach, another
 * haven-core is started, which adopts the groups and rejoins the cluster. */
static void core_detached(struct supervisor *s, instant now)
{
        s->detached = !s->stopping && !atomic_load(&s->ledger->reset_wanted) && detach_leave(s);
        if (s->detached)
                end(s, HAVEND_EXIT_DETACHED);
        else
                s->restart_at = now;
}

/* Decides whether to fall back to the previous haven-core executable, because the new one has failed right
 * after `haven restart`. The previous one is known to work, and can still adopt the running resources while
 * the lease lasts. */
static bool former_returns(struct supervisor *s, const char *how, bool young)
{
        if (s->former_core == -1 || s->use_former)
                return false;
        if (!young) { /* The new executable has run long enough to be trusted. */
                close(s->former_core);
                s->former_core = -1;
                return false;
        }
        log_error(
                "restart: the new version of the haven-core process failed at startup (%s); reverting to the previous version",
                how);
        s->use_former = true;
        return true;
}

static void restart_later(struct supervisor *s, const char *how, instant now)
{
        char delay[DURATION_TEXT];
        bool young = instant_before(now, instant_add(s->core_started, CORE_SETTLED));

        if (former_returns(s, how, young)) {
                s->restart_at = now;
                return;
        }
        s->quick_deaths = young ? s->quick_deaths + 1 : 0;
        size_t last = COUNT(restart_delay_ms) - 1, step = s->quick_deaths ? s->quick_deaths - 1 : 0;
        span wait = span_ms(restart_delay_ms[step > last ? last : step]);
        s->restart_at = instant_add(now, wait);
        if (wait.us == 0)
                log_warning(
                        "the haven-core process ended unexpectedly (%s); havend is restarting it while services keep running",
                        how);
        else
                log_error(
                        "the haven-core process ended unexpectedly (%s); it has exited %u times in a row within 1 s of starting; restarting it in %s",
                        how, s->quick_deaths, duration_readable(wait, delay));
}

void core_died(struct supervisor *s, int status, instant now)
{
        char how[80];
        pid_t pid = s->core;

        while (s->control != -1 && core_hear(s))
                ; /* Read the remaining status lines. */
        if (s->control != -1)
                close(s->control);
        s->control = -1;
        s->core = 0;
        status_text(status, how, sizeof(how));
        if (s->handing_over) {
                log_info(
                        "restart: core pid %d %s; havend is starting a new haven-core process while services keep running",
                        (int)pid, how);
                s->handing_over = s->use_former = false;
                s->restart_at = now;
                return;
        }
        if (s->core_said_detached && !s->clearing) {
                core_detached(s, now);
        } else if (status == 0 && (s->stopping || s->core_said_stopped)) {
                log_info("the haven-core process (pid %d) exited normally", (int)pid);
                core_left(s);
        } else if (s->clearing) {
                /* A forced release has killed haven-core. It is restarted as soon as all killed processes are
                 * gone. */
                s->restart_at = now;
        } else if (s->stopping && !release_wanted(s)) {
                log_info(
                        "the haven-core process ended during shutdown (%s); it was running no resources, so nothing needs to be cleaned up",
                        how);
                end(s, HAVEND_EXIT_OK);
        } else if (!s->ready_once) {
                /* haven-core has already printed the reason. */
                log_error(
                        "havend cannot start, because its haven-core process ended during startup (%s); see the preceding messages for the cause",
                        how);
                s->detached = ledger_is_detached(s->ledger) && detach_leave(s);
                end(s, WIFEXITED(status) && status != 0 ? WEXITSTATUS(status) : HAVEND_EXIT_FAILURE);
        } else {
                restart_later(s, how, now);
        }
}

void core_stop(struct supervisor *s, bool again, instant now)
{
        if (again) {
                release_everything(s, instant_reached(now, s->stop_until)
                                              ? "the shutdown has made no progress for 90 s"
                                              : "a second stop request was received");
                end(s, HAVEND_EXIT_FAILURE);
                return;
        }
        log_info("stopping: handing over the groups to other nodes before exiting");
        notify("STOPPING=1");
        s->stopping = true;
        s->stop_until = instant_add(now, STOP_TIMEOUT);
        /* A haven-core that is not ready yet has no handler for SIGTERM, and would die without stopping
         * anything. If there are resources to stop, leave it to on_line() to send the signal once haven-core
         * is ready. */
        if (s->core && (s->core_ready || !release_wanted(s)))
                kill(s->core, SIGTERM);
        else if (!s->core && !release_wanted(s))
                end(s, HAVEND_EXIT_OK);
}
