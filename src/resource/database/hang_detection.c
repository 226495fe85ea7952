/* Probes the database server and its disks from a child process of haven-data, in order to detect a hang. */
#include "resource/database/hang_detection.h"

#include "base/file.h"
#include "base/text.h"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROBE_MS   5000 /* Interval between probes while the server responds to look(). */
#define RETRY_US   100000
#define STALLED_MS 1000
/* The time between two loop iterations counts as at most this much unresponsiveness, because the whole
 * machine may have been paused. */
#define TURN_MOST_MS 3000
#define RECOVERY_MS  3000 /* Time that replicas get to respond again after a stall. */
#define EXIT_MS      200
#define BLOCK        4096

static struct {
        pid_t server;
        int pidfd;
        pid_t probe;      /* Probe process; 0 if none is running. */
        uint64_t probed;  /* Start time of the last probe. */
        uint64_t counted; /* Time of the last loop iteration. */
        uint64_t answers; /* is.answers from the last look to which the server responded. */
        /* Replicas that responded before the server last stopped responding, and have not responded since. */
        uint64_t expected;
        uint64_t recovered;   /* Time by which the `expected` replicas should respond again. */
        bool described;       /* The status text currently describes a stall. */
        char text[DATA_TEXT]; /* The status text that the description of the stall replaced. */
} state = {.pidfd = -1};

/* Reads one block of a file in `directory`. Bypasses the page cache, which would hide a hung disk. */
static void read_from_disk(const char *directory)
{
        static _Alignas(BLOCK) char block[BLOCK];
        DIR *dir = opendir(directory);
        struct stat st;
        int fd = -1;

        if (dir == NULL)
                return;
        for (const struct dirent *e; fd == -1 && (e = readdir(dir)) != NULL;)
                if (fstatat(dirfd(dir), e->d_name, &st, 0) == 0 && S_ISREG(st.st_mode) && st.st_size > 0)
                        fd = openat(dirfd(dir), e->d_name, O_RDONLY | O_DIRECT | O_CLOEXEC);
        if (fd != -1) {
                (void)!read(fd, block, sizeof(block));
                close(fd);
        }
        closedir(dir);
}

/* Writes one block to a temporary file. The file has no name, so no backup sees it and no crash leaves it
 * behind. It is not synced, because that would wait for the writes of a busy server. An error, such as a full
 * disk, counts as a response. A frozen file system blocks the creation of the file, even if the file system
 * does not support these flags. */
static void write_to_disk(const char *directory)
{
        static _Alignas(BLOCK) const char block[BLOCK] = {0};
        int fd = open(directory, O_TMPFILE | O_WRONLY | O_DIRECT | O_CLOEXEC, 0600);

        if (fd != -1) {
                (void)!write(fd, block, sizeof(block));
                close(fd);
        }
}

static _Noreturn void run_probe(struct data *d, pid_t parent)
{
        char log[2 * DATA_PATH];

        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != parent)
                _exit(EXIT_FAILURE);
        prctl(PR_SET_NAME, "haven-probe");
        close_range(3, ~0U, 0);
        while (!d->engine->probe(d))
                usleep(RETRY_US);
        read_from_disk(d->settings.data);
        write_to_disk(d->settings.data);
        if (d->engine->log != NULL) {
                text_format(log, sizeof(log), "%s/%s", d->settings.data, d->engine->log);
                read_from_disk(log);
                write_to_disk(log);
        }
        _exit(EXIT_SUCCESS);
}

/* Resets the state when the server's process ID changes, because observations of one process do not apply to
 * the next. */
static void follow_server(struct data *d, uint64_t now)
{
        if (d->seen.pid == state.server)
                return;
        if (state.pidfd != -1)
                close(state.pidfd);
        if (state.probe != 0)
                kill(state.probe, SIGKILL);
        state.server = d->seen.pid;
        state.pidfd = state.server <= 0 ? -1 : (int)syscall(SYS_pidfd_open, state.server, 0);
        state.probed = state.counted = now;
        state.answers = state.expected = 0;
        d->silent_ms = d->stalled_ms = 0;
}

static void keep_probing(struct data *d, uint64_t now)
{
        bool serves = d->is.role == DATA_ROLE_LEADER || d->is.role == DATA_ROLE_FOLLOWER;

        if (state.probe != 0 && waitpid(state.probe, NULL, WNOHANG) != 0)
                state.probe = 0;
        if (state.probe != 0 || !serves || state.server <= 0 ||
            now < state.probed + (d->seen.silent ? STALLED_MS : PROBE_MS))
                return;
        pid_t parent = getpid(), pid = fork();
        if (pid == 0)
                run_probe(d, parent);
        state.probe = pid < 0 ? 0 : pid;
        state.probed = now;
}

/* Returns true if is.answers, the set of responding replicas, is unreliable. Only the primary can report
 * whether a replica responds, so an unresponsive primary is no evidence that a replica has failed. After the
 * primary has recovered, the replicas get RECOVERY_MS to respond again. */
static bool are_answers_unknown(const struct data *d, uint64_t now)
{
        if (d->seen.silent) {
                state.expected = state.answers;
                state.recovered = now + RECOVERY_MS;
                return true;
        }
        state.answers = d->is.answers;
        state.expected &= d->want.set & ~d->is.answers;
        return state.expected != 0 && now < state.recovered;
}

void data_hang_look(struct data *d)
{
        uint64_t now = data_now_ms();

        if (d->engine->probe == NULL)
                return;
        follow_server(d, now);
        keep_probing(d, now);
        uint64_t passed = now - state.counted < TURN_MOST_MS ? now - state.counted : TURN_MOST_MS;
        state.counted = now;
        d->is.stalled = state.probe != 0 && now >= state.probed + STALLED_MS;
        d->is.answers_unknown = are_answers_unknown(d, now);
        d->silent_ms = d->seen.silent ? d->silent_ms + passed : 0;
        d->stalled_ms = d->is.stalled ? d->stalled_ms + passed : 0;
        if (d->seen.silent && d->is.position == 0)
                d->is.position = d->was.position;
}

void data_hang_describe(struct data *d)
{
        state.described = d->stalled_ms >= STALLED_MS && d->is.role != DATA_ROLE_FAILED;
        if (!state.described)
                return;
        text_copy(state.text, sizeof(state.text), d->is.text);
        data_text(d, "the server (process %d) or its disk has not responded for %llu s", (int)state.server,
                  (unsigned long long)(d->stalled_ms + STALLED_MS) / 1000);
}

/* Kills the children of the server. PostgreSQL's children run in their own sessions, and a hung child does
 * not notice that its parent has exited. */
static void kill_children(pid_t parent)
{
        static char children[1 << 17];
        char path[64], *at = children;

        text_format(path, sizeof(path), "/proc/%d/task/%d/children", (int)parent, (int)parent);
        ssize_t n = file_read(path, children, sizeof(children) - 1);
        children[n > 0 ? n : 0] = '\0';
        for (const char *word; (word = strsep(&at, " ")) != NULL;) {
                pid_t child = (pid_t)strtol(word, NULL, 10);

                if (child > 1)
                        kill(child, SIGKILL);
        }
}

void data_hang_prepare(struct data *d)
{
        struct pollfd end = {.fd = state.pidfd, .events = POLLIN};

        if (state.described)
                text_copy(d->is.text, sizeof(d->is.text), state.text);
        if (epoch_none(d->want.hung) || !epoch_equal(d->is.epoch, d->want.hung) || state.pidfd == -1)
                return;
        /* Stop the server first, so that it neither starts new children nor frees the process IDs of the old
         * ones. */
        if (syscall(SYS_pidfd_send_signal, state.pidfd, SIGSTOP, NULL, 0) == -1)
                return;
        kill_children(state.server);
        syscall(SYS_pidfd_send_signal, state.pidfd, SIGKILL, NULL, 0);
        (void)poll(&end, 1, EXIT_MS);
        data_text(d, "killed the server (process %d), because it did not respond", (int)state.server);
}
