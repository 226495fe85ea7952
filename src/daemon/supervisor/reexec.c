/* Replaces the supervisor with a newly installed executable in the same process, for `haven restart`. The
 * PID, the children, the shared memory, the locks and the pipes are kept, so neither the services nor systemd
 * notice the change.
 *
 * The new program receives its state in an environment variable, as space-separated "name=number" pairs. It
 * ignores names that it does not know. */
#include "daemon/supervisor/supervisor.h"

#include "base/cleanup.h"
#include "base/log.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ENV_REEXEC_STATE "HAVEN_TAKE_OVER"
/* Environment variable that is set when the new havend fails during `haven restart` and executes the old
 * havend again. */
#define ENV_REEXEC_FAILED "HAVEN_TAKE_OVER_FAILED"
#define REEXEC_STATE_SIZE 512
/* During `haven restart`, the old haven-core is killed if it does not exit within this time. The time is
 * short because nothing renews the lease meanwhile. Killing it does no harm, because the new haven-core
 * adopts the resources either way. */
#define CORE_EXIT_TIMEOUT span_ms(200)

/* The descriptors that are passed to the new havend during `haven restart`; -1 stands for one that is not
 * open. Any new descriptor that the supervisor must keep needs a row here. The signalfd and the timers are
 * created again. */
static const struct {
        const char *name;
        size_t at;
} inherited_fds[] = {
        {"lock", offsetof(struct supervisor, lock)},
        {"state_lock", offsetof(struct supervisor, state_lock)},
        {"watch", offsetof(struct supervisor, wake_fd)},
        {"life_read", offsetof(struct supervisor, liveness_read)},
        {"life_write", offsetof(struct supervisor, liveness_write)},
        {"ledger", offsetof(struct supervisor, shared_fd)},
        {"control", offsetof(struct supervisor, control)},
        {"watchdog",
         /* Must stay open, or the watchdog could reset the machine. */
         offsetof(struct supervisor, watchdog)},
        {"former_core", offsetof(struct supervisor, fallback_core_fd)},
        {"former", offsetof(struct supervisor, fallback_exe_fd)},
};

static int *inherited_fd_field(struct supervisor *s, size_t i)
{
        return (int *)(void *)((char *)s + inherited_fds[i].at);
}

static void set_fds_inheritable(struct supervisor *s, bool on)
{
        for (size_t i = 0; i < ARRAY_SIZE(inherited_fds); i++)
                if (*inherited_fd_field(s, i) != -1)
                        fcntl(*inherited_fd_field(s, i), F_SETFD, on ? 0 : FD_CLOEXEC);
}

static void serialize_state(struct supervisor *s, char *text, size_t size)
{
        int n = snprintf(text, size, "core=%d started=%" PRId64 " oom=%s", (int)s->core, s->core_started.us,
                         s->oom_adjust[0] ? s->oom_adjust : "none");

        for (size_t i = 0; i < ARRAY_SIZE(inherited_fds) && n > 0 && (size_t)n < size; i++)
                n += snprintf(text + n, size - (size_t)n, " %s=%d", inherited_fds[i].name,
                              *inherited_fd_field(s, i));
}

/* Opens the executables of the running supervisor and haven-core through /proc, so that they can be executed
 * again even if the files have been replaced. */
static void open_fallback_executables(struct supervisor *s)
{
        cleanup_close(&s->fallback_core_fd);
        s->fallback_core_fd = open(PATH_FORMAT("/proc/%d/exe", (int)s->core), O_RDONLY | O_CLOEXEC);
        s->fallback_exe_fd = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
}

void supervisor_reexec(struct supervisor *s)
{
        char *argv[OPTIONS_ARGV_SIZE];
        char text[REEXEC_STATE_SIZE];

        if (s->stopping || s->killing || s->replacing_core || s->reset_begun || s->keepalives_stopped ||
            !s->core || !s->core_ready) {
                log_warning("restart: refused because havend is starting, stopping or releasing "
                            "resources; try again later");
                return;
        }
        open_fallback_executables(s);
        serialize_state(s, text, sizeof(text));
        options_to_argv(&s->options, s->program, argv);
        log_info("restart: executing %s", s->program);
        setenv(ENV_REEXEC_STATE, text, 1);
        set_fds_inheritable(s, true);
        execv(s->program, argv);
        log_error("restart: cannot run %s: %s; the current havend keeps running", s->program,
                  strerror(errno));
        set_fds_inheritable(s, false);
        unsetenv(ENV_REEXEC_STATE);
        cleanup_close(&s->fallback_exe_fd);
}

int supervisor_reexec_dry_run(struct supervisor *s)
{
        char *argv[OPTIONS_ARGV_SIZE];
        int error = path_find_program("haven-core", s->core_program);

        if (error)
                fprintf(stderr, "havend %s: %s: %s; the installation is incomplete; reinstall haven\n",
                        HAVEN_VERSION, s->core_program, strerror(-error));
        else if (s->options.shared_state_version > SHARED_STATE_VERSION)
                fprintf(stderr,
                        "havend %s is older than the running havend and cannot replace it without an interruption (it supports shared memory layout %d, but layout %u is in use). Stop and start havend instead, which moves this node's groups to other nodes\n",
                        HAVEN_VERSION, SHARED_STATE_VERSION, s->options.shared_state_version);
        if (error || s->options.shared_state_version > SHARED_STATE_VERSION)
                return HAVEND_EXIT_FAILURE;
        options_to_argv(&s->options, s->core_program, argv);
        execv(s->core_program, argv);
        fprintf(stderr, "cannot run %s: %s\n", s->core_program, strerror(errno));
        return HAVEND_EXIT_FAILURE;
}

bool supervisor_was_reexecuted(void)
{
        return getenv(ENV_REEXEC_STATE) != nullptr;
}

static bool parse_state_pair(struct supervisor *s, char *word)
{
        char *value = strchr(word, '=');
        long long number;
        char *end;

        if (!value)
                return false;
        *value++ = '\0';
        if (strcmp(word, "oom") == 0) {
                text_copy(s->oom_adjust, sizeof(s->oom_adjust), strcmp(value, "none") == 0 ? "" : value);
                return true;
        }
        number = strtoll(value, &end, 10);
        if (*value == '\0' || *end != '\0')
                return false;
        if (strcmp(word, "core") == 0)
                s->core = (pid_t)number;
        else if (strcmp(word, "started") == 0)
                s->core_started = (instant){number};
        for (size_t i = 0; i < ARRAY_SIZE(inherited_fds); i++)
                if (strcmp(word, inherited_fds[i].name) == 0)
                        *inherited_fd_field(s, i) = (int)number;
        return true;
}

/* Falls back to the previous havend executable after the new one has failed to take over. The state in
 * `words` is passed back through ENV_REEXEC_STATE. Returns only if the exec fails. */
static void exec_previous_supervisor(struct supervisor *s, const char *words)
{
        char *argv[OPTIONS_ARGV_SIZE];

        options_to_argv(&s->options, s->program, argv);
        setenv(ENV_REEXEC_STATE, words, 1);
        setenv(ENV_REEXEC_FAILED, "1", 1);
        fexecve(s->fallback_exe_fd, argv, environ);
}

static int restore_state(struct supervisor *s, char *words)
{
        char *rest = nullptr;

        s->lock = s->state_lock = s->wake_fd = s->liveness_read = s->liveness_write = s->shared_fd = -1;
        for (char *word = strtok_r(words, " ", &rest); word; word = strtok_r(nullptr, " ", &rest))
                if (!parse_state_pair(s, word))
                        return -EINVAL;
        if (s->core <= 0 || s->lock < 0 || s->wake_fd < 0 || s->liveness_read < 0 || s->liveness_write < 0 ||
            s->shared_fd < 0 || s->control < 0)
                return -EINVAL;
        int error = path_find_program("haven-core", s->core_program);
        if (!error)
                error = shared_state_map(s->shared_fd, &s->shared);
        if (!error)
                error = supervisor_setup_signals(s);
        if (error)
                return error;
        set_fds_inheritable(s, false);
        return 0;
}

void supervisor_resume_after_reexec(struct supervisor *s)
{
        char words[REEXEC_STATE_SIZE], parsed[REEXEC_STATE_SIZE], oom[sizeof(s->oom_adjust)];
        bool failed = getenv(ENV_REEXEC_FAILED) != nullptr;

        text_copy(words, sizeof(words), getenv(ENV_REEXEC_STATE));
        memcpy(parsed, words, sizeof(parsed));
        unsetenv(ENV_REEXEC_STATE);
        unsetenv(ENV_REEXEC_FAILED);
        s->core_ready = s->startup_complete = true;
        log_open("havend", s->options.foreground, LOG_LEVEL_INFO);
        int error = restore_state(s, parsed);
        if (error) {
                log_error("restart: cannot take over from the previous havend process: %s%s",
                          strerror(-error), failed ? "" : "; reverting to the previous havend");
                if (!failed && s->fallback_exe_fd != -1)
                        exec_previous_supervisor(s, words);
                exit(HAVEND_EXIT_FAILURE);
        }
        text_copy(oom, sizeof(oom), s->oom_adjust);
        supervisor_acquire_protections(s);
        /* supervisor_acquire_protections() has saved the current oom_score_adj as the original value, but the
         * previous supervisor had already changed it. Put back the true original, which that supervisor has
         * passed on. */
        text_copy(s->oom_adjust, sizeof(s->oom_adjust), oom);
        cleanup_close(&s->fallback_exe_fd);
        watchdog_resume(s, instant_now());
        if (failed)
                return;
        log_info("restart: havend %s has taken over; next, it restarts its haven-core process",
                 HAVEN_VERSION);
        s->replacing_core = true;
        s->old_core_exit_deadline = instant_add(instant_now(), CORE_EXIT_TIMEOUT);
        kill(s->core, SIGUSR2);
}
