/* The resource type `process`: a command that haven runs itself. The command runs under haven-guard
 * (resource/types/process/guard_main.c) and in a cgroup, so that none of its processes survives a stop or the exit of the
 * supervisor.
 *
 * The command must stay in the foreground. When it exits, the resource has ended, and all processes that it
 * started are killed. The command does survive a restart of haven-core. The new haven-core finds it through
 * RUN_DIR/process.GROUP.NAME, which holds the guard's PID and start time (field 22 of /proc/PID/stat). */
#include "base/file.h"
#include "base/log.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "base/child/child.h"
#include "base/child/pre_exec.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/engine/exec/executable_check.h"
#include "resource/engine/resource_ops.h"
#include "resource/engine/prerequisites.h"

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

#define KILL_GRACE  span_s(5) /* A process that survives SIGKILL this long is stuck in the kernel. */
#define ASK_AGAIN   span_s(1) /* The first delay before the stop signal is repeated; it then doubles. */
#define RECORD_SIZE 64
#define ARGV_OWN    16

enum phase {
        ABSENT,   /* No process is known to exist. */
        CLEARING, /* A start waits until the leftover processes of an earlier run are gone. */
        RUNNING,  /* The guard is running. */
        SWEEPING, /* During a stop: the guard has exited, and the rest of its cgroup is being killed. */
};

struct process {
        struct resource r;
        enum phase phase;
        pid_t pid;           /* The PID of the guard. */
        struct child *guard; /* NULL unless the guard is known to be running. */
        /* The check, in a worker thread, that the program exists; NULL if none is in progress. */
        struct find *find;
        bool sought_early; /* True if the check in `find` was begun by prepare(), before the start. */
        /* If an early check has found the program, the time until which a start may skip its own check. */
        instant found_until;
        struct resource_cgroup_await *emptied;
        struct loop_timer *remind; /* Repeats the stop signal. */
        span pause;                /* The delay before the next repetition. */
        bool frozen;               /* freeze() has succeeded, so the next start only thaws the process. */
        bool killed;               /* This stop has escalated to SIGKILL. */
        bool kill_denied;          /* The last attempt to kill the command was not permitted. */
        const char *no_freezer;    /* Why this machine cannot freeze processes, or NULL. */
        struct prerequisites *prerequisites;
        char cgroup[CGROUP_PATH];
        char log_name[2 * NAME_SIZE]; /* GROUP/NAME. */
        char record[PATH_MAX];
};

static struct process *of(struct resource *r)
{
        return (struct process *)r;
}

static void ask_to_end(void *user);
static void on_ended(void *user, int status);

static int init(struct resource *r)
{
        struct process *p = of(r);
        const struct engine_setup *setup = &r->world->setup;

        p->no_freezer = resource_cgroup_freezer_obstacle(setup->cgroup_root);
        p->found_until = INSTANT_LONG_AGO;
        p->remind = loop_timer_new(setup->loop, ask_to_end, p);
        resource_cgroup_path(setup->cgroup_root, r->group, r->config.name, p->cgroup);
        text_format(p->log_name, sizeof(p->log_name), "%s/%s", r->group, r->config.name);
        size_t head = (size_t)snprintf(p->record, sizeof(p->record), "%s/", setup->run_dir);
        snprintf(p->record + head, sizeof(p->record) - head, "process.%s.%s", r->group, r->config.name);
        for (char *c = p->record + head; *c; c++)
                if (*c == '/')
                        *c = '_';
        return p->remind ? 0 : -ENOMEM;
}

static void forget(struct process *p)
{
        find_free(p->find);
        p->find = NULL;
        resource_cgroup_await_free(p->emptied);
        p->emptied = NULL;
        if (p->remind)
                loop_timer_clear(p->remind);
        if (p->guard)
                child_release(p->guard);
        p->guard = NULL;
        p->pid = 0;
        p->frozen = false;
}

static void done(struct resource *r)
{
        forget(of(r));
        loop_timer_free(of(r)->remind);
        prerequisites_free(of(r)->prerequisites);
}

/* ---- The PID record, and adoption after a restart of haven-core ---- */

/* Writes the guard's PID and start time. The file is not synced, because neither the run directory nor the
 * processes survive a reboot. */
static int write_record(const struct process *p)
{
        char fresh[PATH_MAX + 8], text[RECORD_SIZE];
        int n = snprintf(text, sizeof(text), "%d %llu\n", p->pid, process_started(p->pid));
        int error = 0;

        snprintf(fresh, sizeof(fresh), "%s.new", p->record);
        int fd = open(fresh, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        if (fd == -1)
                return -errno;
        if (write(fd, text, (size_t)n) != n || rename(fresh, p->record) == -1)
                error = errno ? -errno : -EIO;
        close(fd);
        return error;
}

/* Adopts the recorded guard if that same process is still running in the resource's cgroup.
 * Returns 1 if it is, 0 if it is not, and a negative errno if that cannot be determined. */
static int find_recorded(struct process *p)
{
        char text[RECORD_SIZE];
        unsigned long long ticks;
        int pid;
        ssize_t n = file_read(p->record, text, sizeof(text) - 1);

        if (n <= 0)
                return n == -ENOENT ? 0 : (int)n;
        text[n] = '\0';
        if (sscanf(text, "%d %llu", &pid, &ticks) != 2 || pid <= 1)
                return 0;
        int fd = (int)syscall(SYS_pidfd_open, pid, 0);
        /* The guard no longer exists if the PID is unused (ESRCH) or has been reused for a thread (EINVAL,
         * ENOENT). */
        if (fd == -1)
                return errno == ESRCH || errno == EINVAL || errno == ENOENT ? 0 : -errno;
        /* Check the identity only after opening the pidfd, so that PID reuse cannot make the pidfd refer to
         * another process. */
        if (process_started(pid) != ticks || (p->cgroup[0] && !resource_cgroup_contains(p->cgroup, pid))) {
                close(fd);
                return 0;
        }
        int error = child_adopt(p->r.world->setup.loop, pid, fd, on_ended, p, &p->guard);
        if (error)
                return error;
        p->pid = pid;
        p->phase = RUNNING;
        return 1;
}

static void look(struct resource *r)
{
        struct process *p = of(r);
        int found = p->phase == ABSENT ? find_recorded(p) : 1;

        if (found <= 0) {
                forget(p);
                if (found == 0)
                        resource_say(r, RESOURCE_EV_ABSENT, "is not running");
                else
                        resource_say(r, RESOURCE_EV_UNCLEAR, "cannot determine whether it is running: %s",
                                     strerror(-found));
                return;
        }
        resource_say(r, RESOURCE_EV_PRESENT, "pid %d", p->pid);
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

static char **guard_argv(const struct process *p, bool namespaces)
{
        const struct config_resource *c = &p->r.config;
        size_t n = 0, i = 0;

        while (c->process.argv[n])
                n++;
        char **argv = calloc(n + ARGV_OWN, sizeof(*argv));
        if (!argv)
                return NULL;
        argv[i++] = (char *)p->r.world->setup.guard;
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

/* Starts the guard, which waits for a byte on `go` before it runs the command. */
static int spawn_guard(struct process *p, int go, bool namespaces)
{
        char **env = resource_environment(&p->r, false);
        char **argv = guard_argv(p, namespaces);
        const struct child_containment containment = {
                .cgroup = p->cgroup, .namespaces = namespaces, .signals_blocked = true};
        /* The command's output goes to the same place as haven-core's log. */
        const struct child_setup setup = {.loop = p->r.world->setup.loop,
                                          .argv = argv,
                                          .environment = env,
                                          .stdin_fd = -1,
                                          .extra_fd = p->r.world->setup.life_fd,
                                          .second_extra_fd = go,
                                          .containment = &containment,
                                          .on_exit = on_ended,
                                          .user = p};
        int error = env && argv ? child_start(&setup, &p->guard) : -ENOMEM;

        free(argv);
        strings_free(env);
        return error;
}

static int spawn_contained(struct process *p, int go)
{
        int error = spawn_guard(p, go, true);

        if (error != -EPERM && error != -EINVAL && error != -ENOSPC && error != -ENOSYS)
                return error;
        resource_say(
                &p->r, RESOURCE_EV_NOTE, "cannot create a PID namespace (%s); %s", strerror(-error),
                p->cgroup[0]
                        ? "haven tracks the processes of this resource by their cgroup instead"
                        : "daemons that the process starts might keep running after the process is stopped");
        return spawn_guard(p, go, false);
}

static bool has_pid_namespace(const struct process *p)
{
        char path[48];
        struct stat own, guard;

        snprintf(path, sizeof(path), "/proc/%d/ns/pid", (int)p->pid);
        return stat("/proc/self/ns/pid", &own) == 0 && stat(path, &guard) == 0 && own.st_ino != guard.st_ino;
}

/* Kills the children of the guard and their process groups. The guard is a subreaper, so its children include
 * daemons that have detached. Returns false if permission to kill one of them is denied. */
static bool kill_guard_children(const struct process *p)
{
        char path[64];
        bool permitted = true;
        int pid;

        snprintf(path, sizeof(path), "/proc/%d/task/%d/children", (int)p->pid, (int)p->pid);
        FILE *children = fopen(path, "re");
        if (!children)
                return true;
        /* Make sure that the guard still exists now that the file is open. Otherwise its PID might have been
         * reused, and the file would list the children of another process. */
        if (child_signal_process(p->guard, 0) == 0)
                while (fscanf(children, "%d", &pid) == 1 && pid > 1) {
                        kill(-pid, SIGKILL);
                        if (kill(pid, SIGKILL) == -1 && errno == EPERM)
                                permitted = false;
                }
        fclose(children);
        return permitted;
}

static void kill_all(struct process *p)
{
        /* If there is neither a cgroup nor a PID namespace, as in most containers, killing the guard would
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

static void launch(struct process *p)
{
        struct resource *r = &p->r;
        int go[2], error;

        if (pipe2(go, O_CLOEXEC) == -1) {
                resource_say(r, RESOURCE_EV_START_FAILED, "cannot create the process: %s", strerror(errno));
                return;
        }
        error = spawn_contained(p, go[0]);
        if (!error) {
                p->pid = child_pid(p->guard);
                p->phase = RUNNING;
                error = write_record(p);
        }
        if (!error && write(go[1], "", 1) != 1)
                error = -EIO;
        close(go[0]);
        close(go[1]); /* After an error, the guard reads end of file and exits. */
        if (error)
                resource_say(r, RESOURCE_EV_START_FAILED, "cannot create the process: %s", strerror(-error));
        else if (r->config.process.ready_after.us > 0)
                resource_timer(r, r->config.process.ready_after);
        else
                resource_say(r, RESOURCE_EV_STARTED, "pid %d", p->pid);
}

static void on_cleared(void *user)
{
        struct process *p = user;

        forget(p);
        p->phase = ABSENT;
        int error = resource_cgroup_make(p->cgroup);
        if (error)
                resource_say(&p->r, RESOURCE_EV_START_FAILED, "cannot create cgroup %s: %s", p->cgroup,
                             strerror(-error));
        else
                launch(p);
}

static void start_found(struct process *p)
{
        struct resource *r = &p->r;
        int error = p->cgroup[0] ? resource_cgroup_make(p->cgroup) : 0;

        if (error) {
                resource_say(r, RESOURCE_EV_NOTE,
                             "cannot create cgroup %s: %s; haven starts the process without a cgroup",
                             p->cgroup, strerror(-error));
                p->cgroup[0] = '\0';
        }
        if (!cgroup_populated(p->cgroup)) {
                launch(p);
                return;
        }
        kill_all(p);
        p->phase = CLEARING;
        p->emptied = resource_cgroup_await_new(r->world->setup.loop, p->cgroup, on_cleared, p);
        if (!p->emptied)
                resource_say(
                        r, RESOURCE_EV_START_FAILED,
                        "cannot watch the cgroup %s to detect when the process exits; check whether havend has run out of file descriptors or memory",
                        p->cgroup);
}

static void seek_to_start(struct process *p);

static void on_found(void *user, int error)
{
        struct process *p = user;
        struct resource *r = &p->r;

        p->find = NULL;
        if (r->state != RESOURCE_STARTING)
                p->found_until = error ? INSTANT_LONG_AGO : instant_add(instant_now(), FIND_FRESH);
        else if (!error)
                start_found(p);
        /* The early check did not find the program. Check again, because a resource that has started since
         * then, such as the group's file system, might provide it. */
        else if (p->sought_early)
                seek_to_start(p);
        else
                resource_say(r, RESOURCE_EV_START_REFUSED, "cannot run %s: %s", r->config.process.argv[0],
                             strerror(-error));
}

static int seek(struct process *p)
{
        if (p->find)
                return 0;
        p->sought_early = p->r.state != RESOURCE_STARTING;
        return find_program(p->r.world->setup.loop, p->r.config.process.argv[0], on_found, p, &p->find);
}

static void seek_to_start(struct process *p)
{
        int error = seek(p);

        if (error)
                resource_say(&p->r, RESOURCE_EV_START_FAILED, "cannot search for the executable: %s",
                             strerror(-error));
}

static bool was_just_found(const struct process *p)
{
        return instant_before(instant_now(), p->found_until);
}

static void prepare(struct resource *r)
{
        if (of(r)->phase == ABSENT && r->state != RESOURCE_STARTING && !was_just_found(of(r)))
                (void)seek(of(r)); /* After an error, start() tries again. */
}

static void freeze(struct resource *r)
{
        int error = resource_cgroup_freeze(of(r)->cgroup, true);

        of(r)->frozen = !error;
        resource_freeze_ended(r, error == -ENOTSUP ? "cgroup version 2 is not available"
                                 : error           ? strerror(-error)
                                                   : NULL);
}

static const char *freeze_obstacle(const struct resource *r)
{
        return ((const struct process *)r)->no_freezer;
}

static void thaw(struct resource *r)
{
        of(r)->frozen = false;
        (void)resource_cgroup_freeze(of(r)->cgroup, false);
}

static void resume(struct process *p)
{
        int error = resource_cgroup_freeze(p->cgroup, false);

        p->frozen = false;
        if (error)
                resource_say(&p->r, RESOURCE_EV_START_FAILED, "cannot thaw the process: %s",
                             strerror(-error));
        else
                resource_say(&p->r, RESOURCE_EV_STARTED, "pid %d", p->pid);
}

/* Starts the process once its program has been found. The result of an early check is used for only one
 * start. */
static void start(struct resource *r)
{
        struct process *p = of(r);

        if (p->frozen) {
                resume(p);
                return;
        }
        if (!was_just_found(p)) {
                seek_to_start(p);
                return;
        }
        /* No check may be in progress here, because its callback would start the process a second time. */
        assert(!p->find);
        p->found_until = INSTANT_LONG_AGO;
        start_found(p);
}

/* ---- Stopping ---- */

static void stopped(struct process *p)
{
        forget(p);
        p->phase = ABSENT;
        unlink(p->record);
        resource_cgroup_remove(p->cgroup);
        resource_say(&p->r, RESOURCE_EV_STOPPED, "%s",
                     p->killed ? "had to be killed, because it did not stop normally" : "");
}

static void on_swept(void *user)
{
        stopped(user);
}

/* Kills the processes that remain in the cgroup after the guard has exited, and completes the stop when they
 * are gone. */
static void sweep(struct process *p)
{
        forget(p);
        if (!cgroup_populated(p->cgroup)) {
                stopped(p);
                return;
        }
        p->phase = SWEEPING;
        kill_all(p);
        p->emptied = resource_cgroup_await_new(p->r.world->setup.loop, p->cgroup, on_swept, p);
        if (!p->emptied)
                resource_say(
                        &p->r, RESOURCE_EV_STOP_FAILED,
                        "cannot watch the cgroup %s to detect when the process exits; check whether havend has run out of file descriptors or memory",
                        p->cgroup);
        else if (!p->killed)
                resource_timer(&p->r, KILL_GRACE);
        p->killed = true;
}

static void on_ended(void *user, int status)
{
        struct process *p = user;
        char how[CHILD_STATUS_TEXT] = "exited";
        bool known = status != CHILD_STATUS_UNKNOWN;

        p->guard = NULL;
        if (known)
                child_status_phrase(status, how);
        if (p->r.state == RESOURCE_STOPPING) {
                sweep(p);
                return;
        }
        forget(p);
        p->phase = ABSENT;
        if (p->r.state == RESOURCE_STARTING) {
                bool unfound = known && WIFEXITED(status) && WEXITSTATUS(status) == ORDINARY_NOT_RUN;
                resource_say(&p->r, unfound ? RESOURCE_EV_START_REFUSED : RESOURCE_EV_START_FAILED, "%s",
                             unfound ? "the command cannot be executed; see the log of havend" : how);
        } else {
                resource_say(&p->r, RESOURCE_EV_FAILED, "%s", how);
        }
}

/* Returns the number of a signal such as "TERM" or "SIGTERM", or SIGTERM if the name is unknown. */
static int signal_by_name(const char *name)
{
        if (!strncmp(name, "SIG", 3))
                name += 3;
        for (int s = 1; s < NSIG; s++)
                if (sigabbrev_np(s) && !strcmp(sigabbrev_np(s), name))
                        return s;
        return SIGTERM;
}

/* Returns true if the process might still be initializing, because it is younger than the start timeout. */
static bool is_young(const struct process *p)
{
        int64_t began = (int64_t)process_started(p->pid) * 1000000 / sysconf(_SC_CLK_TCK);

        return span_between((instant){began}, instant_now()).us < p->r.config.start_timeout.us;
}

/* Sends the stop signal, and repeats it while the process is young. A program can miss a signal during
 * startup; nginx does so just after writing its PID file. An older process gets the signal only once, because
 * many programs treat a second signal as a request to exit immediately without saving. */
static void ask_to_end(void *user)
{
        struct process *p = user;
        int error = child_signal_process(p->guard, signal_by_name(p->r.config.process.stop_signal));

        if (error && error != -ESRCH)
                kill_all(p);
        if (is_young(p))
                loop_timer_set(p->remind, p->pause);
        /* A program might restart its cleanup at each signal. Doubling the delay eventually gives it time to
         * finish. */
        p->pause = span_times(p->pause, 2);
}

static void stop(struct resource *r)
{
        struct process *p = of(r);

        p->killed = false;
        p->pause = ASK_AGAIN;
        int found = p->phase == ABSENT ? find_recorded(p) : 0;
        if (found < 0 && !p->cgroup[0]) {
                resource_say(r, RESOURCE_EV_STOP_FAILED, "cannot determine whether it is running: %s",
                             strerror(-found));
                return;
        }
        if (p->phase != RUNNING) {
                sweep(p);
                return;
        }
        ask_to_end(p);
        /* An earlier haven-core may have frozen the process too. If thawing fails, the stop timeout ends with
         * SIGKILL, which also works on a frozen process. */
        thaw(r);
}

static bool expired(struct resource *r)
{
        struct process *p = of(r);

        if (r->state == RESOURCE_STARTING && p->phase == RUNNING) {
                resource_say(r, RESOURCE_EV_STARTED, "pid %d", p->pid);
                return true;
        }
        find_free(p->find);
        p->find = NULL;
        if (r->state != RESOURCE_STOPPING)
                return false;
        if (p->killed && p->kill_denied) {
                char cause[PRIVILEGE_TEXT];

                resource_say(r, RESOURCE_EV_STOP_FAILED, "cannot kill the process: %s",
                             privilege_explain(CAP_KILL, -EPERM, cause));
                return true;
        }
        if (p->killed) {
                resource_say(
                        r, RESOURCE_EV_STOP_FAILED,
                        "the process did not exit even after SIGKILL and is probably stuck in the kernel (pid %d)",
                        p->pid);
                return true;
        }
        p->killed = true;
        kill_all(p);
        resource_timer(r, KILL_GRACE);
        return true;
}

static void readiness(struct resource *r, const struct problem_sink *to)
{
        const struct prerequisite list[] = {
                {PREREQUISITE_PROGRAM, r->world->setup.guard},
                {PREREQUISITE_RUN_AS, r->config.process.user},
                {PREREQUISITE_PROGRAM, r->config.process.argv[0]},
                {PREREQUISITE_DIRECTORY, r->config.process.directory},
        };

        prerequisites_check(&of(r)->prerequisites, r, list, COUNT(list), to);
}

const struct kind kind_process = {
        .name = "process",
        .size = sizeof(struct process),
        .init = init,
        .done = done,
        .start = start,
        .prepare = prepare,
        .stop = stop,
        .freeze = freeze,
        .thaw = thaw,
        .freeze_obstacle = freeze_obstacle,
        .look = look,
        .expired = expired,
        .readiness = readiness,
};
