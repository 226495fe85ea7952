/* Probes the database server and its disks from a child process of haven-data, in order to detect a hang or a lasting error. */
#include "database/hang_detection.h"

#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROBE_INTERVAL_MS  5000 /* Interval between probes while the server responds to inspect(). */
#define PROBE_RETRY_US     100000
#define STALL_THRESHOLD_MS 1000
/* One loop iteration adds at most this much to the time for which the server counts as unresponsive. A longer
 * gap may mean that the whole machine was paused, not that the server hangs. */
#define HANG_TIME_PER_ITERATION_MAX_MS 3000
/* Time that replicas get to respond again after the primary has recovered from a hang. */
#define REPLICA_GRACE_MS 3000
#define EXIT_WAIT_MS     200
#define IO_BLOCK_SIZE    4096
/* A server that has been starting for this long is probed too, because it may be refusing haven's connection. */
#define SLOW_START_MS 3000

static struct {
        pid_t server;
        int pidfd;
        pid_t probe;  /* Probe process; 0 if none is running. */
        char *result; /* DATA_WARNING_SIZE bytes of shared memory, in which the probe leaves its error. */
        char error[DATA_WARNING_SIZE]; /* The error of the last finished probe. */
        uint64_t probed;               /* Start time of the last probe. */
        bool may_stall;   /* The server has finished starting, so the probe should get a response. */
        uint64_t counted; /* Time of the last loop iteration. */
        /* The replicas that were responding (observed.answers) when the server last answered an
         * inspection. */
        uint64_t answers;
        /* The replicas that were responding before the primary became unresponsive, and have not been seen
         * again yet. */
        uint64_t expected;
        uint64_t recovered; /* Time by which the `expected` replicas should respond again. */
        bool described;     /* The status text currently says that the server is not responding. */
        /* The normal status text, saved while the message about the unresponsive server is shown. */
        char text[DATA_TEXT_SIZE];
} detector = {.pidfd = -1};

/* Opens any nonempty file in `directory` or at most `depth` levels below it. Bypasses the page cache, which
 * would hide a hung disk. Returns -1 if there is none. */
static int open_any_file(int parent, const char *directory, int depth)
{
        int at = openat(parent, directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC), fd = -1;
        auto_closedir DIR *dir = at == -1 ? nullptr : fdopendir(at);
        struct stat st;

        if (dir == nullptr)
                return -1;
        for (const struct dirent *e; fd == -1 && (e = directory_next(dir));) {
                if (e->d_name[0] == '.' || fstatat(at, e->d_name, &st, 0) == -1)
                        continue;
                if (S_ISREG(st.st_mode) && st.st_size > 0)
                        fd = openat(at, e->d_name, O_RDONLY | O_DIRECT | O_CLOEXEC);
                else if (S_ISDIR(st.st_mode) && depth > 0)
                        fd = open_any_file(at, e->d_name, depth - 1);
        }
        return fd;
}

/* Records errno if it means that the file system has failed. Other errors count as a response: a full disk
 * has its own problem, and a file system need not support O_TMPFILE or O_DIRECT. */
static void record_disk_error(const char *action, const char *directory)
{
        if (errno == EIO || errno == EROFS || errno == ESTALE || errno == ENOTCONN || errno == EUCLEAN)
                text_format(detector.result, DATA_WARNING_SIZE, "cannot %s %s: %s", action, directory,
                            strerror(errno));
}

/* Reads one block, and writes one to a temporary file. That file has no name, so no backup sees it and no
 * crash leaves it behind. fsync() is not called, because it would wait for the writes of a busy server. A
 * frozen file system blocks the creation of the file, even if it does not support such files. */
void data_hang_probe_disk(const char *directory, int depth)
{
        static alignas(IO_BLOCK_SIZE) char block[IO_BLOCK_SIZE];
        auto_close int fd = open_any_file(AT_FDCWD, directory, depth);

        if (fd != -1 && read(fd, block, sizeof(block)) == -1)
                record_disk_error("read from", directory);
        cleanup_close(&fd);
        memset(block, 0, sizeof(block));
        fd = open(directory, O_TMPFILE | O_WRONLY | O_DIRECT | O_CLOEXEC, 0600);
        if (fd == -1 || write(fd, block, sizeof(block)) == -1)
                record_disk_error("write to", directory);
}

struct probe_start {
        struct data_context *context;
        pid_t parent;
};

static int run_probe(const void *user)
{
        const struct probe_start *start = user;
        struct data_context *d = start->context;

        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != start->parent)
                return EXIT_FAILURE;
        prctl(PR_SET_NAME, "haven-probe");
        close_range(3, ~0U, 0);
        while (!d->engine->probe(d, detector.result))
                usleep(PROBE_RETRY_US);
        data_hang_probe_disk(d->settings.data, 0);
        if (d->engine->log_directory != nullptr)
                data_hang_probe_disk(PATH_FORMAT("%s/%s", d->settings.data, d->engine->log_directory), 0);
        return EXIT_SUCCESS;
}

/* Resets the hang detector when the server's process ID changes, because observations of one process do not
 * apply to the next. */
static void reset_if_server_pid_changed(struct data_context *d, uint64_t now)
{
        if (d->inspection.pid == detector.server)
                return;
        cleanup_close(&detector.pidfd);
        if (detector.probe != 0)
                kill(detector.probe, SIGKILL);
        /* The result of that probe must not be taken for the next server's. */
        if (detector.result != nullptr)
                munmap(detector.result, DATA_WARNING_SIZE);
        detector.result = nullptr;
        detector.server = d->inspection.pid;
        detector.pidfd = detector.server <= 0 ? -1 : (int)syscall(SYS_pidfd_open, detector.server, 0);
        detector.probed = detector.counted = now;
        if (!d->previous.suspended)
                detector.answers = detector.expected = 0;
        detector.error[0] = '\0';
        d->unresponsive_ms = d->stalled_ms = 0;
}

static void collect_probe_result(void)
{
        if (detector.probe == 0 || waitpid(detector.probe, nullptr, WNOHANG) == 0)
                return;
        detector.probe = 0;
        text_copy(detector.error, sizeof(detector.error), detector.result == nullptr ? "" : detector.result);
        text_trim_partial_utf8(detector.error);
        text_sanitize(detector.error);
}

static void start_probe_if_due(struct data_context *d, uint64_t now)
{
        bool serves = d->observed.role == DATA_ROLE_PRIMARY || d->observed.role == DATA_ROLE_REPLICA;
        bool suspect = d->inspection.unresponsive || detector.error[0] != '\0';

        detector.may_stall |= serves;
        if (detector.probe != 0 || (!serves && d->unresponsive_ms < SLOW_START_MS) || detector.server <= 0 ||
            now < detector.probed + (suspect ? STALL_THRESHOLD_MS : PROBE_INTERVAL_MS))
                return;
        if (detector.result == nullptr) {
                void *shared = mmap(nullptr, DATA_WARNING_SIZE, PROT_READ | PROT_WRITE,
                                    MAP_SHARED | MAP_ANONYMOUS, -1, 0);

                if (shared == MAP_FAILED)
                        return;
                detector.result = shared;
        }
        detector.result[0] = '\0';
        detector.may_stall = serves;
        pid_t pid = child_fork(run_probe, &(struct probe_start){d, getpid()});
        detector.probe = pid < 0 ? 0 : pid;
        detector.probed = now;
}

/* Returns true if observed.answers, the set of responding replicas, is unreliable. Only the primary can
 * report whether a replica responds, so an unresponsive or suspended primary is no evidence that a replica has
 * failed. After the primary has recovered, the replicas get REPLICA_GRACE_MS to respond again. */
static bool is_replica_liveness_unknown(const struct data_context *d, uint64_t now)
{
        if (d->inspection.unresponsive || d->observed.suspended) {
                detector.expected = detector.answers;
                detector.recovered = now + REPLICA_GRACE_MS;
                return true;
        }
        detector.answers = d->observed.answers;
        detector.expected &= d->desired.set & ~d->observed.answers;
        return detector.expected != 0 && now < detector.recovered;
}

static bool is_being_stopped(const struct data_context *d)
{
        return d->desired.goal == DATA_GOAL_DOWN || d->suspension == DATA_SUSPENDING ||
               (d->observed.role == DATA_ROLE_PRIMARY && d->desired.goal != DATA_GOAL_PRIMARY);
}

void data_hang_detect(struct data_context *d)
{
        uint64_t now = data_now_ms();

        if (d->engine->probe == nullptr)
                return;
        reset_if_server_pid_changed(d, now);
        collect_probe_result();
        start_probe_if_due(d, now);
        uint64_t passed = now - detector.counted < HANG_TIME_PER_ITERATION_MAX_MS
                                  ? now - detector.counted
                                  : HANG_TIME_PER_ITERATION_MAX_MS;
        detector.counted = now;
        d->observed.stalled =
                detector.probe != 0 && detector.may_stall && now >= detector.probed + STALL_THRESHOLD_MS;
        text_copy(d->observed.probe_error, sizeof(d->observed.probe_error),
                  is_being_stopped(d) ? "" : detector.error);
        d->observed.answers_unknown = is_replica_liveness_unknown(d, now);
        d->unresponsive_ms = d->inspection.unresponsive ? d->unresponsive_ms + passed : 0;
        d->stalled_ms = d->observed.stalled ? d->stalled_ms + passed : 0;
        if (d->inspection.unresponsive && d->observed.position == 0)
                d->observed.position = d->previous.position;
}

void data_hang_set_status(struct data_context *d)
{
        bool hangs = d->stalled_ms >= STALL_THRESHOLD_MS;

        detector.described =
                (hangs || d->observed.probe_error[0] != '\0') && d->observed.role != DATA_ROLE_FAILED;
        if (!detector.described)
                return;
        text_copy(detector.text, sizeof(detector.text), d->observed.text);
        if (hangs)
                data_set_status(d, "the server (process %d) or its disk has not responded for %llu s",
                                (int)detector.server,
                                (unsigned long long)(d->stalled_ms + STALL_THRESHOLD_MS) / 1000);
        else
                data_set_status(d, "%s; the server cannot serve clients: %s", detector.text,
                                d->observed.probe_error);
}

/* Kills the children of the server. PostgreSQL's children run in their own sessions, and a hung child does
 * not notice that its parent has exited. */
static void kill_children(pid_t parent)
{
        auto_free pid_t *children = proc_read_children(parent);

        for (const pid_t *child = children; child != nullptr && *child != 0; child++)
                kill(*child, SIGKILL);
}

void data_hang_kill_if_requested(struct data_context *d)
{
        struct pollfd end = {.fd = detector.pidfd, .events = POLLIN};

        if (detector.described)
                text_copy(d->observed.text, sizeof(d->observed.text), detector.text);
        if (epoch_is_none(d->desired.hung) || !epoch_equal(d->observed.epoch, d->desired.hung) ||
            detector.pidfd == -1)
                return;
        /* Suspend the server first. It can then neither start new children nor reap old ones, whose process
         * IDs could be reused before they are killed. */
        if (syscall(SYS_pidfd_send_signal, detector.pidfd, SIGSTOP, nullptr, 0) == -1)
                return;
        kill_children(detector.server);
        syscall(SYS_pidfd_send_signal, detector.pidfd, SIGKILL, nullptr, 0);
        (void)poll(&end, 1, EXIT_WAIT_MS);
        data_set_status(d, "killed the server (process %d), because it did not respond",
                        (int)detector.server);
}
