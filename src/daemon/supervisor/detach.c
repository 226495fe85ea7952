/* Implements `haven detach`. Lets the supervisor exit while the groups keep running, and lets the next
 * supervisor continue as the same incarnation of the node, with the same boot count (safety rule 39).
 *
 * In between, haven-detached (fd_holder.h) keeps the shared memory and the pipe to the haven-guard processes
 * open. systemd kills whatever remains in a unit that stops, so haven-detached runs in a scope unit, and the
 * resources' cgroups move there and back. STATE_DIR/detached records its PID and that cgroup.
 * RUN_DIR/detached is a copy, so that the resources are found even if the state directory is lost. */
#include "daemon/supervisor/supervisor.h"

#include "base/file.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/system/systemd.h"
#include "base/text.h"
#include "daemon/supervisor/cgroup.h"
#include "daemon/supervisor/fd_holder.h"
#include "state/state_file.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FD_HOLDER_START_TIMEOUT_MS 10000
#define DETACH_RECORD_SIZE         (SHARED_STATE_PATH_SIZE + 64)

/* The contents of STATE_DIR/detached, stored as "PID STARTTIME\nCGROUP\n". */
struct detach_record {
        int pid;
        unsigned long long started;
        char cgroup[SHARED_STATE_PATH_SIZE];
};

static int write_detach_record(const struct supervisor *s, const struct detach_record *r)
{
        char path[PATH_SIZE], copy[PATH_SIZE], text[DETACH_RECORD_SIZE];
        size_t n = text_format(text, sizeof(text), "%d %llu\n%s\n", r->pid, r->started, r->cgroup);
        int error = path_join(s->options.state_dir, PATH_DETACHED, path);

        if (!error)
                error = path_join(s->options.run_dir, PATH_DETACHED, copy);
        if (!error)
                error = file_replace(path, text, n, 0600);
        if (!error)
                error = file_replace(copy, text, n, 0600);
        return error;
}

/* Reads the file "detached" in `directory`, and stores the file's full name in `path`. Returns 0, -ENOENT if
 * the file does not exist, or another negative errno. */
static int read_detach_record(const char *directory, char path[static PATH_SIZE],
                              struct detach_record *ret_record)
{
        char text[DETACH_RECORD_SIZE];
        int head = 0, error = path_join(directory, PATH_DETACHED, path);
        ssize_t n = error ? error : file_read(path, text, sizeof(text) - 1);

        if (n == -ENOTDIR)
                return -ENOENT;
        if (n <= 0)
                return n < 0 ? (int)n : -EBADMSG;
        if (text[n - 1] != '\n')
                return -EBADMSG;
        text[n - 1] = '\0';
        if (sscanf(text, "%d %llu\n%n", &ret_record->pid, &ret_record->started, &head) != 2 ||
            ret_record->pid <= 1 || !text_copy(ret_record->cgroup, sizeof(ret_record->cgroup), text + head))
                return -EBADMSG;
        /* Accept only one of haven's cgroups, because kill_detached_processes() may kill its processes. */
        const char *name = strrchr(ret_record->cgroup, '/');
        return name && text_starts_with(name, "/haven.") ? 0 : -EBADMSG;
}

static void remove_detach_record(const struct supervisor *s)
{
        char path[PATH_SIZE];

        if (path_join(s->options.run_dir, PATH_DETACHED, path) == 0)
                unlink(path);
        if (path_join(s->options.state_dir, PATH_DETACHED, path) == 0)
                unlink(path);
}

/* --- Exiting --- */

[[noreturn]] static void exec_fd_holder(const struct supervisor *s, char *program, int ready)
{
        int fds[] = {s->shared_fd, s->liveness_write, ready};
        char unit[64];
        /* The After= list gives the systemd scope of haven-detached the same place in the shutdown order as
         * havend.service. */
        char *argv[] = {
                "systemd-run",
                "--scope",
                "--quiet",
                "--collect",
                unit,
                "--description=Resources of a detached haven node",
                "--property=Delegate=yes",
                "--property=After=network.target local-fs.target remote-fs-pre.target blk-availability.service resource-agents-deps.target",
                program,
                nullptr};
        bool is_unit = getenv("INVOCATION_ID") && systemd_is_running();
        char **command = is_unit ? argv : argv + ARRAY_SIZE(argv) - 2;

        setsid();
        for (size_t i = 0; i < ARRAY_SIZE(fds); i++)
                fds[i] = fcntl(fds[i], F_DUPFD_CLOEXEC, HOLDER_FDS_END);
        for (size_t i = 0; i < ARRAY_SIZE(fds); i++)
                dup2(fds[i], HOLDER_SHARED_STATE_FD + (int)i);
        text_format(unit, sizeof(unit), "--unit=" HOLDER_PROGRAM "-%d", (int)getpid());
        unsetenv("NOTIFY_SOCKET");
        execvp(command[0], command);
        dprintf(STDERR_FILENO, "havend: cannot run %s: %s\n", command[0], strerror(errno));
        _exit(HAVEND_EXIT_FAILURE);
}

/* Starts haven-detached, which keeps the supervisor's descriptors open, and waits until it is running. Sets
 * r->pid as soon as a process exists, even if the function then fails. */
static int start_fd_holder(const struct supervisor *s, struct detach_record *r)
{
        char program[PATH_SIZE], byte;
        int ready[2], error = path_find_program(HOLDER_PROGRAM, program);

        if (error)
                return error;
        if (pipe2(ready, O_CLOEXEC) == -1)
                return -errno;
        r->pid = fork();
        if (r->pid == 0)
                exec_fd_holder(s, program, ready[1]);
        error = r->pid == -1 ? -errno : 0;
        close(ready[1]);
        if (!error &&
            poll(&(struct pollfd){.fd = ready[0], .events = POLLIN}, 1, FD_HOLDER_START_TIMEOUT_MS) != 1)
                error = -ETIMEDOUT;
        if (!error && read(ready[0], &byte, 1) != 1)
                error = -ESRCH;
        close(ready[0]);
        r->started = error ? 0 : proc_read_start_time(r->pid);
        return error;
}

bool supervisor_detach(struct supervisor *s)
{
        const char *step = "start " HOLDER_PROGRAM;
        struct detach_record r = {0};

        watchdog_suspend(s);
        int error = start_fd_holder(s, &r);
        if (!error)
                error = cgroup_root_path_for_pid(r.pid, s->options.run_dir, r.cgroup, sizeof(r.cgroup));
        if (!error) {
                step = "write the file '" PATH_DETACHED "' in the state and run directories";
                error = write_detach_record(s, &r);
        }
        if (!error) {
                step = "move the resources' processes to another cgroup";
                error = cgroup_move(s->shared->cgroup_root, r.cgroup);
        }
        if (!error) {
                log_info(
                        "detached: the groups keep running without monitoring until havend is started again");
                return true;
        }
        log_error("cannot detach: cannot %s: %s", step, strerror(-error));
        if (r.pid > 0)
                kill(r.pid, SIGKILL);
        remove_detach_record(s);
        return false;
}

/* --- Starting --- */

static bool is_fd_holder_running(const struct detach_record *r)
{
        char name[32];

        return proc_read_start_time(r->pid) == r->started && proc_read_name(r->pid, name, sizeof(name)) &&
               strcmp(name, HOLDER_PROGRAM) == 0;
}

static int reopen_fd_from_holder_process(const struct detach_record *r, int number, int flags, int *ret_fd)
{
        *ret_fd = open(PATH_FORMAT("/proc/%d/fd/%d", r->pid, number), flags | O_CLOEXEC);
        return *ret_fd == -1 ? -errno : 0;
}

/* Returns whether the shared memory state is still valid: neither another havend nor `haven init` has run
 * here since the node detached. */
static bool is_shared_state_current(const struct supervisor *s, struct shared_state *shared)
{
        uint64_t boot;

        return state_read_boot_count(s->options.state_dir, &boot) == 0 && boot == shared->boot &&
               shared_state_is_detached(shared);
}

/* Maps the shared memory that haven-detached has kept open since `haven detach`. Returns 0 or a negative
 * errno. -ESTALE means that haven-detached has exited or that the shared memory is outdated. */
static int adopt_shared_state(struct supervisor *s, const struct detach_record *r)
{
        int error = is_fd_holder_running(r)
                            ? reopen_fd_from_holder_process(r, HOLDER_SHARED_STATE_FD, O_RDWR, &s->shared_fd)
                            : -ESTALE;

        /* ENOENT means that haven-detached has just exited, so /proc no longer lists its descriptors. */
        if (error)
                return error == -ENOENT ? -ESTALE : error;
        error = shared_state_map(s->shared_fd, &s->shared);
        if (error || is_shared_state_current(s, s->shared))
                return error;
        shared_state_unmap(s->shared);
        close(s->shared_fd);
        s->shared = nullptr;
        return -ESTALE;
}

static int adopt_resources(struct supervisor *s, const struct detach_record *r)
{
        char own[SHARED_STATE_PATH_SIZE];
        int error = cgroup_root_path_for_pid(0, s->options.run_dir, own, sizeof(own));

        if (!error && strcmp(strrchr(own, '/'), strrchr(r->cgroup, '/')) != 0)
                return -EXDEV;
        close(s->liveness_read);
        close(s->liveness_write);
        if (!error)
                error = reopen_fd_from_holder_process(r, HOLDER_LIVENESS_FD, O_RDONLY | O_NONBLOCK,
                                                      &s->liveness_read);
        if (!error)
                error = reopen_fd_from_holder_process(r, HOLDER_LIVENESS_FD, O_WRONLY, &s->liveness_write);
        if (!error)
                error = cgroup_move(r->cgroup, own);
        if (!error)
                text_copy(s->shared->cgroup_root, sizeof(s->shared->cgroup_root), own);
        return error;
}

/* Kills the processes that `haven detach` left running, because they cannot be adopted. havend then starts
 * afresh, and its first haven-core stops any remaining resources (safety rule 13). */
static void kill_detached_processes(const struct detach_record *r)
{
        log_warning(
                "this node was detached, but it has rebooted, " HOLDER_PROGRAM
                " has exited, or the state directory has changed since; stopping any resources that are still running");
        cgroup_kill_and_remove(r->cgroup);
}

int supervisor_reattach(struct supervisor *s)
{
        char path[PATH_SIZE];
        struct detach_record r = {0};
        int error = read_detach_record(s->options.state_dir, path, &r);
        bool state_is_lost = error == -ENOENT;

        if (state_is_lost)
                error = read_detach_record(s->options.run_dir, path, &r);
        if (error == -ENOENT) {
                remove_detach_record(s);
                return 0;
        }
        if (error) {
                log_error(
                        "cannot read %s: %s; this node may be detached. If none of its resources is running, remove the file and start havend again",
                        path, strerror(-error));
                return HAVEND_EXIT_CONFIG;
        }
        error = state_is_lost ? -ESTALE : adopt_shared_state(s, &r);
        if (!error)
                error = adopt_resources(s, &r);
        if (error && error != -ESTALE) {
                log_error(
                        "cannot adopt the running resources of this detached node: %s. Fix the cause, or give the resources up with 'kill -KILL %d'; then start havend again",
                        error == -EBADMSG ? "a later release of havend has detached the node"
                        : error == -EXDEV ? "havend used another run directory (--run-dir)"
                                          : strerror(-error),
                        r.pid);
                return HAVEND_EXIT_CONFIG;
        }
        if (is_fd_holder_running(&r))
                kill(r.pid, SIGKILL);
        if (error)
                kill_detached_processes(&r);
        remove_detach_record(s);
        return 0;
}
