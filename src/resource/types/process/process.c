/* The resource type `process`: a command that haven runs itself. The command runs under haven-guard
 * (resource/types/process/guard_main.c) and in a cgroup, so that none of its processes survives a stop or the
 * exit of the supervisor.
 *
 * The command must stay in the foreground. When it exits, the resource has ended, and all processes that it
 * started are killed. The command does survive a restart of haven-core. The new haven-core finds it through
 * RUN_DIR/process.GROUP.NAME, which holds the guard's PID and start time (field 22 of /proc/PID/stat). */
#include "base/child/child.h"
#include "base/child/pre_exec.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/privilege.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/engine/exec/executable_check.h"
#include "resource/engine/hang/diagnosis.h"
#include "resource/engine/prerequisites.h"
#include "resource/engine/resource_ops.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define SIGKILL_EXIT_TIMEOUT span_s(5) /* A process that survives SIGKILL this long is stuck in the kernel. */
/* The first delay before the stop signal is repeated; it then doubles. */
#define STOP_SIGNAL_RETRY_DELAY span_s(1)
#define PID_FILE_TEXT_SIZE      64
#define GUARD_ARGS_MAX          16

enum process_phase {
        PHASE_ABSENT,            /* No process is known to exist. */
        PHASE_PRE_START_CLEANUP, /* A start waits until the leftover processes of an earlier run are gone. */
        PHASE_RUNNING,           /* haven-guard, the parent process of the command, is running. */
        /* During a stop: haven-guard has exited, and the rest of its cgroup is being killed. */
        PHASE_POST_STOP_CLEANUP,
};

struct process_resource {
        struct resource r;
        enum process_phase phase;
        pid_t pid;           /* The PID of haven-guard, the parent process of the command. */
        struct child *guard; /* The haven-guard process. NULL unless it is known to be running. */
        /* The check, in a worker thread, that the program exists; NULL if none is in progress. */
        struct executable_check *executable_check;
        /* True if the check in `executable_check` was begun by process_resource_prepare(), before the
         * start. */
        bool checked_early;
        /* Until this time, a start need not check that the program exists, because process_resource_prepare()
         * has just found it. */
        instant check_valid_until;
        struct resource_cgroup_waiter *cgroup_waiter;
        struct loop_timer *resignal_timer; /* Repeats the stop signal. */
        span resignal_delay;               /* The delay before the stop signal is sent again. */
        bool frozen; /* process_resource_freeze() has succeeded, so the next start only thaws the process. */
        bool killed; /* This stop has escalated to SIGKILL. */
        bool kill_denied;           /* The last attempt to kill the command was not permitted. */
        const char *freeze_blocker; /* Why this machine cannot freeze processes, or NULL. */
        struct prerequisites *prerequisites;
        char cgroup[CGROUP_PATH_SIZE];
        /* "GROUP/NAME", under which the command's output appears in the journal. */
        char log_name[2 * NAME_SIZE];
        char pid_file[PATH_MAX];
};

static struct process_resource *as_process_resource(struct resource *r)
{
        return (struct process_resource *)r;
}

static void send_stop_signal(void *user);
static void on_guard_exit(void *user, int status);

static int process_resource_init(struct resource *r)
{
        struct process_resource *p = as_process_resource(r);
        const struct engine_setup *setup = &r->context->setup;

        p->freeze_blocker = resource_cgroup_freeze_blocker(setup->cgroup_root);
        p->check_valid_until = INSTANT_LONG_AGO;
        p->resignal_timer = loop_timer_new(setup->loop, send_stop_signal, p);
        resource_cgroup_path(setup->cgroup_root, r->group, r->config.name, p->cgroup);
        text_format(p->log_name, sizeof(p->log_name), "%s/%s", r->group, r->config.name);
        resource_state_path(r, "process", p->pid_file);
        return p->resignal_timer ? 0 : -ENOMEM;
}

static void release_process_handles(struct process_resource *p)
{
        executable_check_cancel(p->executable_check);
        p->executable_check = nullptr;
        resource_cgroup_waiter_free(p->cgroup_waiter);
        p->cgroup_waiter = nullptr;
        if (p->resignal_timer)
                loop_timer_cancel(p->resignal_timer);
        if (p->guard)
                child_detach(p->guard);
        p->guard = nullptr;
        p->pid = 0;
        p->frozen = false;
}

static void process_resource_destroy(struct resource *r)
{
        release_process_handles(as_process_resource(r));
        loop_timer_free(as_process_resource(r)->resignal_timer);
        prerequisites_free(as_process_resource(r)->prerequisites);
}

/* ---- The PID record, and adoption after a restart of haven-core ---- */

/* Writes haven-guard's PID and start time. The file is not flushed to disk, because neither the run directory
 * nor the processes survive a reboot. */
static int write_pid_file(const struct process_resource *p)
{
        const char *fresh = PATH_FORMAT("%s.new", p->pid_file);
        char text[PID_FILE_TEXT_SIZE];

        snprintf(text, sizeof(text), "%d %llu\n", p->pid, proc_read_start_time(p->pid));
        int error = file_write_text(fresh, text, 0600);
        return !error && rename(fresh, p->pid_file) == -1 ? -errno : error;
}

/* Resumes supervising the haven-guard process named in the PID file, if that same process still runs in the
 * resource's cgroup. Returns 1 if it does, 0 if it does not, and a negative errno if that cannot be
 * determined. */
static int adopt_guard_from_pid_file(struct process_resource *p)
{
        char text[PID_FILE_TEXT_SIZE];
        unsigned long long ticks;
        int pid;
        ssize_t n = file_read_text(p->pid_file, text, sizeof(text));

        if (n <= 0)
                return n == -ENOENT ? 0 : (int)n;
        if (sscanf(text, "%d %llu", &pid, &ticks) != 2 || pid <= 1)
                return 0;
        int fd = (int)syscall(SYS_pidfd_open, pid, 0);
        /* haven-guard no longer exists if the PID is unused (ESRCH) or has been reused for a thread (EINVAL,
         * ENOENT). */
        if (fd == -1)
                return errno == ESRCH || errno == EINVAL || errno == ENOENT ? 0 : -errno;
        /* Check the identity only after opening the pidfd, so that PID reuse cannot make the pidfd refer to
         * another process. */
        if (proc_read_start_time(pid) != ticks ||
            (p->cgroup[0] && !resource_cgroup_contains(p->cgroup, pid))) {
                close(fd);
                return 0;
        }
        int error = child_adopt(p->r.context->setup.loop, pid, fd, on_guard_exit, p, &p->guard);
        if (error)
                return error;
        p->pid = pid;
        p->phase = PHASE_RUNNING;
        return 1;
}

static void process_resource_probe(struct resource *r)
{
        struct process_resource *p = as_process_resource(r);
        int found = p->phase == PHASE_ABSENT ? adopt_guard_from_pid_file(p) : 1;

        if (found <= 0) {
                release_process_handles(p);
                if (found == 0)
                        resource_report(r, RESOURCE_EV_FOUND_STOPPED, "is not running");
                else
                        resource_report(r, RESOURCE_EV_PROBE_FAILED,
                                        "cannot determine whether it is running: %s", strerror(-found));
                return;
        }
        resource_report(r, RESOURCE_EV_FOUND_RUNNING, "pid %d", p->pid);
}

/* ---- Starting ---- */

/* Returns true if standard error is connected to the journal. See JOURNAL_STREAM in systemd.exec(5). */
static bool writes_to_journal(void)
{
        const char *stream = getenv("JOURNAL_STREAM");
        unsigned long long device, inode;
        struct stat st;

        return stream && sscanf(stream, "%llu:%llu", &device, &inode) == 2 &&
               fstat(STDERR_FILENO, &st) == 0 && st.st_dev == device && st.st_ino == inode;
}

static char **build_guard_argv(const struct process_resource *p, bool namespaces)
{
        const struct config_resource *c = &p->r.config;
        size_t n = 0, i = 0;

        while (c->process.argv[n])
                n++;
        char **argv = calloc(n + GUARD_ARGS_MAX, sizeof(*argv));
        if (!argv)
                return nullptr;
        argv[i++] = (char *)p->r.context->setup.guard_path;
        if (c->process.user[0]) {
                argv[i++] = "-u";
                argv[i++] = (char *)c->process.user;
        }
        if (c->process.directory[0]) {
                argv[i++] = "-d";
                argv[i++] = (char *)c->process.directory;
        }
        if (!namespaces && p->cgroup[0]) {
                argv[i++] = "-c";
                argv[i++] = (char *)p->cgroup;
        }
        if (writes_to_journal()) {
                argv[i++] = "-l";
                argv[i++] = (char *)p->log_name;
        }
        argv[i++] = "-g"; /* The descriptor numbers must match spawn_guard(). */
        argv[i++] = "4";
        argv[i++] = "3";
        argv[i++] = "--";
        memcpy(argv + i, c->process.argv, n * sizeof(*argv));
        return argv;
}

/* Starts haven-guard, which waits for a byte on `go` before it runs the command. */
static int spawn_guard(struct process_resource *p, int go, bool namespaces)
{
        char **env = resource_build_environment(&p->r, false);
        char **argv = build_guard_argv(p, namespaces);
        const struct child_containment containment = {
                .cgroup = p->cgroup, .namespaces = namespaces, .signals_blocked = true};
        /* The command's output goes to the same place as haven-core's log. */
        const struct child_setup setup = {.loop = p->r.context->setup.loop,
                                          .argv = argv,
                                          .environment = env,
                                          .stdin_fd = -1,
                                          .extra_fd = p->r.context->setup.supervisor_fd,
                                          .second_extra_fd = go,
                                          .containment = &containment,
                                          .on_exit = on_guard_exit,
                                          .user = p};
        int error = env && argv ? child_start(&setup, &p->guard) : -ENOMEM;

        free(argv);
        argv_free(env);
        return error;
}

static int spawn_guard_with_fallback(struct process_resource *p, int go)
{
        int error = spawn_guard(p, go, true);

        if (error != -EPERM && error != -EINVAL && error != -ENOSPC && error != -ENOSYS)
                return error;
        resource_report(
                &p->r, RESOURCE_EV_INFO, "cannot create a PID namespace (%s); %s", strerror(-error),
                p->cgroup[0]
                        ? "haven tracks the processes of this resource by their cgroup instead"
                        : "daemons that the process starts might keep running after the process is stopped");
        return spawn_guard(p, go, false);
}

static bool has_pid_namespace(const struct process_resource *p)
{
        struct stat own, guard;

        return stat("/proc/self/ns/pid", &own) == 0 &&
               stat(PATH_FORMAT("/proc/%d/ns/pid", (int)p->pid), &guard) == 0 && own.st_ino != guard.st_ino;
}

/* Kills the children of haven-guard and their process groups. haven-guard is a subreaper, so its children
 * include daemons that have detached. Returns false if permission to kill one of them is denied. */
static bool kill_guard_children(const struct process_resource *p)
{
        auto_free pid_t *children = proc_read_children(p->pid);
        bool permitted = true;

        /* Make sure that haven-guard still exists now that the list has been read. Otherwise its PID might have
         * been reused, and the list would have the children of another process. */
        if (!children || child_signal_process(p->guard, 0) != 0)
                return true;
        for (const pid_t *child = children; *child; child++) {
                kill(-*child, SIGKILL);
                if (kill(*child, SIGKILL) == -1 && errno == EPERM)
                        permitted = false;
        }
        return permitted;
}

static void kill_all_processes(struct process_resource *p)
{
        /* If there is neither a cgroup nor a PID namespace, as in most containers, killing haven-guard would
         * not kill the command. Kill the guard's children first in that case. If that is not permitted, leave
         * the guard running, because its exit would be reported as a completed stop. */
        p->kill_denied = !p->cgroup[0] && p->guard && !has_pid_namespace(p) && !kill_guard_children(p);
        if (p->kill_denied)
                return;
        int error = resource_cgroup_kill(p->cgroup);

        if (error)
                log_warning(
                        "process %s: cannot kill the processes in its cgroup (%s); killing their parent process (haven-guard) instead",
                        p->r.config.name, strerror(-error));
        if (p->guard)
                (void)child_signal_process(p->guard, SIGKILL);
}

static void launch_process(struct process_resource *p)
{
        struct resource *r = &p->r;
        int go[2], error;

        if (pipe2(go, O_CLOEXEC) == -1) {
                resource_report(r, RESOURCE_EV_START_FAILED, "cannot create the process: %s",
                                strerror(errno));
                return;
        }
        error = spawn_guard_with_fallback(p, go[0]);
        if (!error) {
                p->pid = child_pid(p->guard);
                p->phase = PHASE_RUNNING;
                error = write_pid_file(p);
        }
        if (!error && write(go[1], "", 1) != 1)
                error = -EIO;
        close(go[0]);
        /* After an error no byte was written, so haven-guard reads end of file and exits without running the
         * command. */
        close(go[1]);
        if (error)
                resource_report(r, RESOURCE_EV_START_FAILED, "cannot create the process: %s",
                                strerror(-error));
        else if (r->config.process.ready_after.us > 0)
                resource_set_timeout(r, r->config.process.ready_after);
        else
                resource_report(r, RESOURCE_EV_STARTED, "pid %d", p->pid);
}

static void on_pre_start_cleanup_done(void *user)
{
        struct process_resource *p = user;

        release_process_handles(p);
        p->phase = PHASE_ABSENT;
        int error = resource_cgroup_create(p->cgroup);
        if (error)
                resource_report(&p->r, RESOURCE_EV_START_FAILED, "cannot create cgroup %s: %s", p->cgroup,
                                strerror(-error));
        else
                launch_process(p);
}

static void prepare_cgroup_and_launch(struct process_resource *p)
{
        struct resource *r = &p->r;
        int error = p->cgroup[0] ? resource_cgroup_create(p->cgroup) : 0;

        if (error) {
                resource_report(r, RESOURCE_EV_INFO,
                                "cannot create cgroup %s: %s; haven starts the process without a cgroup",
                                p->cgroup, strerror(-error));
                p->cgroup[0] = '\0';
        }
        if (!liveness_cgroup_is_populated(p->cgroup)) {
                launch_process(p);
                return;
        }
        if (resource_cgroup_has_members(p->cgroup))
                resource_report_kill(r, "the processes of an earlier run", "the program is starting again");
        kill_all_processes(p);
        p->phase = PHASE_PRE_START_CLEANUP;
        p->cgroup_waiter =
                resource_cgroup_waiter_new(r->context->setup.loop, p->cgroup, on_pre_start_cleanup_done, p);
        if (!p->cgroup_waiter)
                resource_report(
                        r, RESOURCE_EV_START_FAILED,
                        "cannot watch the cgroup %s to detect when the process exits; check whether havend has run out of file descriptors or memory",
                        p->cgroup);
}

static void check_executable_then_start(struct process_resource *p);

static void on_executable_checked(void *user, int error)
{
        struct process_resource *p = user;
        struct resource *r = &p->r;

        p->executable_check = nullptr;
        if (r->state != RESOURCE_STARTING)
                p->check_valid_until =
                        error ? INSTANT_LONG_AGO : instant_add(instant_now(), EXECUTABLE_CHECK_TTL);
        else if (!error)
                prepare_cgroup_and_launch(p);
        /* The check that was begun before the start did not find the program. Check again, because a resource
         * that has started since then, such as the group's file system, might provide it. */
        else if (p->checked_early)
                check_executable_then_start(p);
        else
                resource_report(r, RESOURCE_EV_START_REFUSED, "cannot run %s: %s", r->config.process.argv[0],
                                strerror(-error));
}

static int start_executable_check(struct process_resource *p)
{
        if (p->executable_check)
                return 0;
        p->checked_early = p->r.state != RESOURCE_STARTING;
        return executable_check_start(p->r.context->setup.loop, p->r.config.process.argv[0],
                                      on_executable_checked, p, &p->executable_check);
}

static void check_executable_then_start(struct process_resource *p)
{
        int error = start_executable_check(p);

        if (error)
                resource_report(&p->r, RESOURCE_EV_START_FAILED, "cannot search for the executable: %s",
                                strerror(-error));
}

static bool is_executable_check_fresh(const struct process_resource *p)
{
        return instant_before(instant_now(), p->check_valid_until);
}

static void process_resource_prepare(struct resource *r)
{
        if (as_process_resource(r)->phase == PHASE_ABSENT && r->state != RESOURCE_STARTING &&
            !is_executable_check_fresh(as_process_resource(r)))
                (void)start_executable_check(
                        as_process_resource(r)); /* After an error, process_resource_start() tries again. */
}

static void process_resource_freeze(struct resource *r)
{
        int error = resource_cgroup_freeze(as_process_resource(r)->cgroup, true);

        as_process_resource(r)->frozen = !error;
        resource_report_freeze_result(r, error == -ENOTSUP ? "cgroup version 2 is not available"
                                         : error           ? strerror(-error)
                                                           : nullptr);
}

static const char *process_resource_freeze_blocker(const struct resource *r)
{
        return ((const struct process_resource *)r)->freeze_blocker;
}

static void process_resource_thaw(struct resource *r)
{
        as_process_resource(r)->frozen = false;
        (void)resource_cgroup_freeze(as_process_resource(r)->cgroup, false);
}

static void resume_frozen_process(struct process_resource *p)
{
        int error = resource_cgroup_freeze(p->cgroup, false);

        p->frozen = false;
        if (error)
                resource_report(&p->r, RESOURCE_EV_START_FAILED, "cannot thaw the process: %s",
                                strerror(-error));
        else
                resource_report(&p->r, RESOURCE_EV_STARTED, "pid %d", p->pid);
}

/* Thaws the process if it is frozen. Otherwise checks that the program exists, and starts it. A recent check
 * by process_resource_prepare() replaces this check, but only for one start. */
static void process_resource_start(struct resource *r)
{
        struct process_resource *p = as_process_resource(r);

        if (p->frozen) {
                resume_frozen_process(p);
                return;
        }
        if (!is_executable_check_fresh(p)) {
                check_executable_then_start(p);
                return;
        }
        /* No check for the executable may be in progress here, because its callback would start the process a
         * second time. */
        assert(!p->executable_check);
        p->check_valid_until = INSTANT_LONG_AGO;
        prepare_cgroup_and_launch(p);
}

/* ---- Stopping ---- */

static void finish_stop(void *user)
{
        struct process_resource *p = user;

        release_process_handles(p);
        p->phase = PHASE_ABSENT;
        unlink(p->pid_file);
        resource_cgroup_remove(p->cgroup);
        resource_report(&p->r, RESOURCE_EV_STOPPED, "%s",
                        p->killed ? "had to be killed, because it did not stop normally" : "");
}

/* Kills the processes that remain in the cgroup after haven-guard has exited, and completes the stop when
 * they are gone. */
static void kill_leftover_processes(struct process_resource *p)
{
        release_process_handles(p);
        if (!liveness_cgroup_is_populated(p->cgroup)) {
                finish_stop(p);
                return;
        }
        /* The cgroup can remain populated for a moment after a clean exit. That is not reported as a kill. */
        bool leftovers = resource_cgroup_has_members(p->cgroup);
        if (leftovers && !p->killed)
                resource_report_kill(&p->r, "its remaining processes", "the program has exited");
        p->phase = PHASE_POST_STOP_CLEANUP;
        kill_all_processes(p);
        p->cgroup_waiter = resource_cgroup_waiter_new(p->r.context->setup.loop, p->cgroup, finish_stop, p);
        if (!p->cgroup_waiter)
                resource_report(
                        &p->r, RESOURCE_EV_STOP_FAILED,
                        "cannot watch the cgroup %s to detect when the process exits; check whether havend has run out of file descriptors or memory",
                        p->cgroup);
        else if (!p->killed)
                resource_set_timeout(&p->r, SIGKILL_EXIT_TIMEOUT);
        p->killed |= leftovers;
}

static void on_guard_exit(void *user, int status)
{
        struct process_resource *p = user;
        char how[CHILD_STATUS_TEXT_SIZE] = "exited";
        bool known = status != CHILD_STATUS_UNKNOWN;

        p->guard = nullptr;
        if (known)
                child_status_phrase(status, how);
        if (p->r.state == RESOURCE_STOPPING) {
                kill_leftover_processes(p);
                return;
        }
        release_process_handles(p);
        p->phase = PHASE_ABSENT;
        if (p->r.state == RESOURCE_STARTING) {
                bool exec_failed = known && WIFEXITED(status) && WEXITSTATUS(status) == EXIT_EXEC_FAILED;
                resource_report(&p->r, exec_failed ? RESOURCE_EV_START_REFUSED : RESOURCE_EV_START_FAILED,
                                "%s",
                                exec_failed ? "the command cannot be executed; see the log of havend" : how);
        } else {
                resource_report_phrase(&p->r, RESOURCE_EV_FAILED, "%s", how);
        }
}

/* Returns the number of a signal such as "TERM" or "SIGTERM", or SIGTERM if the name is unknown. */
static int signal_by_name(const char *name)
{
        if (text_starts_with(name, "SIG"))
                name += 3;
        for (int s = 1; s < NSIG; s++)
                if (sigabbrev_np(s) && !strcmp(sigabbrev_np(s), name))
                        return s;
        return SIGTERM;
}

/* Returns true if the process might still be initializing, because it is younger than the start timeout. */
static bool may_be_initializing(const struct process_resource *p)
{
        int64_t began = (int64_t)proc_read_start_time(p->pid) * 1000000 / sysconf(_SC_CLK_TCK);

        return span_between((instant){began}, instant_now()).us < p->r.config.start_timeout.us;
}

/* Sends the stop signal, and repeats it while the process has run for less than the start timeout. A program
 * can miss a signal during startup; nginx does so just after writing its PID file. An older process gets the
 * signal only once, because many programs treat a second signal as a request to exit immediately without
 * saving. */
static void send_stop_signal(void *user)
{
        struct process_resource *p = user;
        int error = child_queue_signal(p->guard, signal_by_name(p->r.config.process.stop_signal));

        if (error && error != -ESRCH) {
                resource_report_kill(&p->r, nullptr, "its stop signal cannot be sent");
                kill_all_processes(p);
        }
        if (may_be_initializing(p))
                loop_timer_set(p->resignal_timer, p->resignal_delay);
        /* A program might restart its cleanup at each signal. Doubling the delay eventually gives it time to
         * finish. */
        p->resignal_delay = span_multiply(p->resignal_delay, 2);
}

static void process_resource_stop(struct resource *r)
{
        struct process_resource *p = as_process_resource(r);

        p->killed = false;
        p->resignal_delay = STOP_SIGNAL_RETRY_DELAY;
        int found = p->phase == PHASE_ABSENT ? adopt_guard_from_pid_file(p) : 0;
        if (found < 0 && !p->cgroup[0]) {
                resource_report(r, RESOURCE_EV_STOP_FAILED, "cannot determine whether it is running: %s",
                                strerror(-found));
                return;
        }
        if (p->phase != PHASE_RUNNING) {
                kill_leftover_processes(p);
                return;
        }
        send_stop_signal(p);
        if (p->phase == PHASE_RUNNING)
                (void)child_signal_process(p->guard, SIGCONT); /* A suspended process could not exit. */
        /* Thaw the process even if `frozen` is not set, because it may have been frozen before haven-core
         * restarted. If thawing fails, the stop times out and sends SIGKILL, which also works on a frozen
         * process. */
        process_resource_thaw(r);
}

static bool process_resource_on_timeout(struct resource *r)
{
        struct process_resource *p = as_process_resource(r);

        if (r->state == RESOURCE_STARTING && p->phase == PHASE_RUNNING) {
                resource_report(r, RESOURCE_EV_STARTED, "pid %d", p->pid);
                return true;
        }
        executable_check_cancel(p->executable_check);
        p->executable_check = nullptr;
        if (r->state != RESOURCE_STOPPING)
                return false;
        if (p->killed && p->kill_denied) {
                char cause[PRIVILEGE_TEXT_SIZE];

                resource_report(r, RESOURCE_EV_STOP_FAILED, "cannot kill the process: %s",
                                privilege_explain_error(CAP_KILL, -EPERM, cause));
                return true;
        }
        if (p->killed) {
                resource_report(
                        r, RESOURCE_EV_STOP_FAILED,
                        "the process did not exit even after SIGKILL and is probably stuck in the kernel (pid %d)",
                        p->pid);
                return true;
        }
        p->killed = true;
        kill_all_processes(p);
        if (!p->kill_denied)
                resource_report_stop_timeout_kill(r);
        resource_set_timeout(r, SIGKILL_EXIT_TIMEOUT);
        return true;
}

static void process_resource_get_processes(const struct resource *r, struct program_processes *ret_processes)
{
        ret_processes->guard = ((const struct process_resource *)r)->pid;
}

static void process_resource_report_problems(struct resource *r, const struct problem_sink *to)
{
        const struct prerequisite list[] = {
                {PREREQUISITE_PROGRAM, r->context->setup.guard_path},
                {PREREQUISITE_RUN_AS, r->config.process.user},
                {PREREQUISITE_PROGRAM, r->config.process.argv[0]},
                {PREREQUISITE_DIRECTORY, r->config.process.directory},
        };

        prerequisites_check(&as_process_resource(r)->prerequisites, r, list, ARRAY_SIZE(list), to);
}

const struct resource_ops resource_ops_process = {
        .name = "process",
        .size = sizeof(struct process_resource),
        .init = process_resource_init,
        .destroy = process_resource_destroy,
        .start = process_resource_start,
        .prepare = process_resource_prepare,
        .stop = process_resource_stop,
        .freeze = process_resource_freeze,
        .thaw = process_resource_thaw,
        .freeze_blocker = process_resource_freeze_blocker,
        .probe = process_resource_probe,
        .get_processes = process_resource_get_processes,
        .on_timeout = process_resource_on_timeout,
        .report_problems = process_resource_report_problems,
};
