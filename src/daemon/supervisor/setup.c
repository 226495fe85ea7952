/* Initializes the supervisor: locks the directories, increments the boot count, and creates the shared
 * memory, the descriptors and the cgroup. */
#include "daemon/supervisor/supervisor.h"

#include "base/cleanup.h"
#include "base/log.h"
#include "base/system/proc.h"
#include "base/system/protection.h"
#include "daemon/supervisor/cgroup.h"
#include "state/state_file.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#define OOM_PATH "/proc/self/oom_score_adj"

/* The lock file in the run directory, which ensures that only one havend uses that directory. */

/* Buffer size for the lock file. The file contains "PID\n" of the supervisor, followed by "PID STARTTIME\n"
 * of haven-core. The supervisor holds a flock(2) lock on it for as long as it runs. */
#define LOCK_FILE_SIZE 96

static ssize_t read_lock_file(int fd, char text[static LOCK_FILE_SIZE])
{
        ssize_t n = pread(fd, text, LOCK_FILE_SIZE - 1, 0);

        text[n > 0 ? n : 0] = '\0';
        return n;
}

/* Kills the haven-core of the previous supervisor if it still exists. A haven-core that was hung when its
 * supervisor was killed has not exited, and two of them must not serve one node. */
static void kill_orphaned_core(int fd)
{
        char text[LOCK_FILE_SIZE];
        int supervisor, core;
        unsigned long long start;

        read_lock_file(fd, text);
        if (sscanf(text, "%d\n%d %llu", &supervisor, &core, &start) != 3 || start == 0)
                return;
        if (proc_read_start_time(core) != start)
                return;
        log_warning("killed the haven-core process with pid %d, which was left over from an earlier "
                    "havend (pid %d)",
                    core, supervisor);
        kill(core, SIGKILL);
}

static void write_lock_file(int fd, const char *text)
{
        size_t n = strlen(text);

        /* The lock file's contents are read by operators, by the next supervisor and by havend_is_running()
         * (state/daemon_status.h). The file is overwritten before it is truncated, so that it is never empty.
         * The lock itself does not depend on the contents. */
        if (pwrite(fd, text, n, 0) != (ssize_t)n || ftruncate(fd, (off_t)n) == -1)
                log_warning("cannot write %s: %s", PATH_LOCK_FILE, strerror(errno));
}

/* Opens and locks the file, and returns the descriptor or a negative errno. Retries if the previous owner has
 * unlinked the file between the two steps. */
static int open_locked(const char *path)
{
        struct stat ours, named;

        for (;;) {
                auto_close int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
                if (fd == -1)
                        return -errno;
                if (flock(fd, LOCK_EX | LOCK_NB) == -1) {
                        int error = -errno;
                        char text[LOCK_FILE_SIZE];
                        read_lock_file(fd, text);
                        if (error == -EWOULDBLOCK)
                                log_error(
                                        "%s: another havend (pid %d) is already using this run directory; stop that havend, "
                                        "or specify another directory with --run-dir",
                                        path, atoi(text));
                        return error;
                }
                if (fstat(fd, &ours) == 0 && stat(path, &named) == 0 && ours.st_ino == named.st_ino &&
                    ours.st_dev == named.st_dev)
                        return take_fd(&fd);
        }
}

/* Locks the run directory, so that only one havend uses it. Returns 0, or an exit status after logging the
 * reason. */
static int lock_file_acquire(struct supervisor *s)
{
        const char *dir = s->options.run_dir;
        char path[PATH_SIZE], text[LOCK_FILE_SIZE];

        if (mkdir(dir, 0755) == -1 && errno != EEXIST) {
                log_error("%s: cannot create the run directory: %s", dir, strerror(errno));
                return HAVEND_EXIT_FAILURE;
        }
        int fd = path_join(dir, PATH_LOCK_FILE, path);
        if (!fd)
                fd = open_locked(path);
        if (fd < 0) {
                if (fd != -EWOULDBLOCK)
                        log_error("cannot lock %s/%s: %s", dir, PATH_LOCK_FILE, strerror(-fd));
                return HAVEND_EXIT_FAILURE;
        }
        kill_orphaned_core(fd);
        snprintf(text, sizeof(text), "%d\n", (int)getpid());
        write_lock_file(fd, text);
        s->lock = fd;
        return 0;
}

void lock_file_record_core_pid(struct supervisor *s)
{
        char text[LOCK_FILE_SIZE];

        /* The child may not have executed haven-core yet, so it is identified by its start time and not by
         * its name. */
        snprintf(text, sizeof(text), "%d\n%d %llu\n", (int)getpid(), (int)s->core,
                 proc_read_start_time(s->core));
        write_lock_file(s->lock, text);
}

void lock_file_release(struct supervisor *s)
{
        char path[PATH_SIZE];

        if (s->lock == -1)
                return;
        if (path_join(s->options.run_dir, PATH_LOCK_FILE, path) == 0)
                unlink(path);
        cleanup_close(&s->lock);
}

static int oom_protect(struct supervisor *s)
{
        auto_close int fd = open(OOM_PATH, O_RDWR | O_CLOEXEC);
        if (fd == -1)
                return -errno;
        ssize_t n = read(fd, s->oom_adjust, sizeof(s->oom_adjust) - 1);
        s->oom_adjust[n > 0 ? n : 0] = '\0';
        return write(fd, "-1000", 5) == -1 ? -errno : 0;
}

void supervisor_acquire_protections(struct supervisor *s)
{
        struct protections protections = {0};

        protection_set_realtime(&protections, PRIORITY_SUPERVISOR);
        protection_lock_memory(&protections);
        int error = oom_protect(s);
        if (error)
                protection_record_oom_error(&protections, error);
        protection_check_capabilities(&protections);
        protection_log_unavailable(&protections);
}

/* If the boot count (the persistent count of havend starts) is lost, the new count is the wall clock time in
 * seconds plus this margin. The new count must exceed the lost one, which may itself have been initialized
 * from the clock recently and incremented since. */
#define BOOT_COUNT_MARGIN_S 60

/* Creates and returns a new boot count after the old one was lost. Returns 0 if the count cannot be
 * written.
 *
 * Without the old count, there is no way to know whether the state file is current, so the file is renamed
 * and the node starts without state. The new count is based on the clock, like that of `haven init`, so that
 * it is higher than any that a peer remembers (docs/internals/rules.md, rule 6). */
static uint64_t recreate_boot_count(const char *state_dir)
{
        char path[PATH_SIZE], backup[PATH_SIZE + 8];
        uint64_t boot = (uint64_t)time(nullptr) + BOOT_COUNT_MARGIN_S;

        mkdir(state_dir, 0700);
        if (path_join(state_dir, PATH_CLUSTER_STATE, path) == 0) {
                snprintf(backup, sizeof(backup), "%s.aside", path);
                rename(path, backup);
        }
        return state_write_boot_count(state_dir, boot) < 0 ? 0 : boot;
}

static uint64_t increment_boot_count(const char *state_dir)
{
        uint64_t boot;
        int error = state_increment_boot_count(state_dir, &boot);

        if (boot)
                return boot;
        log_error(
                "%s/%s: %s; this node cannot vote in leader elections for now. An existing cluster repairs this automatically; for a new cluster, run 'haven init'",
                state_dir, PATH_BOOT_COUNT,
                error == -EBADMSG ? "the file is corrupt"
                : error           ? strerror(-error)
                                  : "file not found");
        return error && error != -EBADMSG ? 0 : recreate_boot_count(state_dir);
}

int supervisor_setup_signals(struct supervisor *s)
{
        sigset_t ours;

        sigemptyset(&ours);
        sigaddset(&ours, SIGTERM);
        sigaddset(&ours, SIGINT);
        sigaddset(&ours, SIGHUP);
        sigaddset(&ours, SIGCHLD);
        sigprocmask(SIG_BLOCK, &ours, nullptr);
        s->signals = signalfd(-1, &ours, SFD_CLOEXEC | SFD_NONBLOCK);
        s->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
        s->lease_timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
        return s->signals == -1 || s->timer == -1 || s->lease_timer == -1 ? -errno : 0;
}

static int open_descriptors(struct supervisor *s)
{
        int liveness_pipe[2];
        int error = supervisor_setup_signals(s);

        if (error)
                return error;
        s->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        if (s->wake_fd == -1 || pipe2(liveness_pipe, O_CLOEXEC) == -1)
                return -errno;
        s->liveness_read = liveness_pipe[0];
        s->liveness_write = liveness_pipe[1];
        return prctl(PR_SET_CHILD_SUBREAPER, 1) == -1 ? -errno : 0;
}

static void cgroup_setup(struct supervisor *s)
{
        struct shared_state *shared = s->shared;
        bool leftovers;
        int error = cgroup_create_root(s->options.run_dir, shared->cgroup_root, sizeof(shared->cgroup_root),
                                       &leftovers);

        if (leftovers)
                log_warning("cgroup: killed processes that an earlier havend had left running");
        if (error) {
                struct protections protections = {0};

                protection_record_cgroup_error(&protections, error);
                protection_log_unavailable(&protections);
        }
}

/* Warns if other users can write to the state directory. They could erase this node's saved votes in leader
 * elections. */
static void warn_if_state_dir_insecure(const char *state_dir)
{
        struct stat st;

        if (stat(state_dir, &st) == 0 &&
            ((st.st_uid != 0 && st.st_uid != geteuid()) || (st.st_mode & S_IWOTH)))
                log_warning(
                        "%s is writable by users other than root, who could alter this node's saved votes in "
                        "leader elections; run: chown root %s; chmod 700 %s",
                        state_dir, state_dir, state_dir);
}

/* Locks the state directory. Two havend instances that shared one state could cast contradictory votes as the
 * same node. */
static int lock_state_dir(struct supervisor *s)
{
        int fd = state_lock(s->options.state_dir);

        warn_if_state_dir_insecure(s->options.state_dir);
        if (fd == -EWOULDBLOCK) {
                log_error("%s: another havend is already using this state directory; stop that havend, or "
                          "specify another directory with --state-dir",
                          s->options.state_dir);
                return fd;
        }
        /* A missing or unreadable directory is reported when the state is read. */
        s->state_lock = fd < 0 ? -1 : fd;
        return 0;
}

int supervisor_setup(struct supervisor *s)
{
        int error = path_find_program("haven-core", s->core_program);

        if (error) {
                log_error("cannot run %s: %s; the installation of haven is incomplete; reinstall haven",
                          s->core_program, strerror(-error));
                return HAVEND_EXIT_FAILURE;
        }
        int status = lock_file_acquire(s);
        if (status)
                return status;
        error = lock_state_dir(s);
        if (!error)
                error = open_descriptors(s);
        status = error ? 0 : supervisor_reattach(s);
        if (status) {
                lock_file_release(s);
                return status;
        }
        bool resumed = s->shared != nullptr;
        if (!error && !resumed)
                error = shared_state_create(increment_boot_count(s->options.state_dir), &s->shared,
                                            &s->shared_fd);
        if (error) {
                log_error("havend cannot start, because its initialization failed: %s", strerror(-error));
                lock_file_release(s);
                return HAVEND_EXIT_FAILURE;
        }
        s->shared->wake_fd = s->wake_fd;
        if (!resumed)
                cgroup_setup(s);
        supervisor_acquire_protections(s);
        return 0;
}
