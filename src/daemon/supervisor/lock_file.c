/* The lock file in the run directory, which ensures that only one havend uses that directory. */
#include "daemon/supervisor/supervisor.h"

#include "base/log.h"
#include "base/system/liveness.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* Buffer size for the lock file. The file contains "PID\n" of the supervisor, followed by "PID STARTTIME\n"
 * of haven-core. The supervisor holds a flock(2) lock on it for as long as it runs. */
#define LOCK_TEXT 96

static ssize_t lock_read(int fd, char text[static LOCK_TEXT])
{
        ssize_t n = pread(fd, text, LOCK_TEXT - 1, 0);

        text[n > 0 ? n : 0] = '\0';
        return n;
}

/* Kills the haven-core of the previous supervisor if it still exists. A haven-core that was hung when its
 * supervisor was killed has not exited, and two of them must not serve one node. */
static void outlived_core_kill(int fd)
{
        char text[LOCK_TEXT];
        int supervisor, core;
        unsigned long long start;

        lock_read(fd, text);
        if (sscanf(text, "%d\n%d %llu", &supervisor, &core, &start) != 3 || start == 0)
                return;
        if (process_started(core) != start)
                return;
        log_warning("killed the haven-core process with pid %d, which was left over from an earlier "
                    "havend (pid %d)",
                    core, supervisor);
        kill(core, SIGKILL);
}

static void lock_write(int fd, const char *text)
{
        size_t n = strlen(text);

        /* The contents are read by operators, by the next supervisor and by havend_lives() (state/daemon_status.h).
         * The file is overwritten before it is truncated, so that it is never empty. The lock itself does not
         * depend on the contents. */
        if (pwrite(fd, text, n, 0) != (ssize_t)n || ftruncate(fd, (off_t)n) == -1)
                log_warning("cannot write %s: %s", PATH_LOCK, strerror(errno));
}

/* Opens and locks the file, and returns the descriptor or a negative errno. Retries if the previous owner has
 * unlinked the file between the two steps. */
static int open_locked(const char *path)
{
        struct stat ours, named;

        for (;;) {
                int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
                if (fd == -1)
                        return -errno;
                if (flock(fd, LOCK_EX | LOCK_NB) == -1) {
                        int error = -errno;
                        char text[LOCK_TEXT];
                        lock_read(fd, text);
                        close(fd);
                        if (error == -EWOULDBLOCK)
                                log_error(
                                        "%s: another havend (pid %d) is already using this run directory; stop that havend, "
                                        "or specify another directory with --run-dir",
                                        path, atoi(text));
                        return error;
                }
                if (fstat(fd, &ours) == 0 && stat(path, &named) == 0 && ours.st_ino == named.st_ino &&
                    ours.st_dev == named.st_dev)
                        return fd;
                close(fd);
        }
}

int lock_take(struct supervisor *s)
{
        const char *dir = s->options.run_dir;
        char path[PATH_SIZE], text[LOCK_TEXT];

        if (mkdir(dir, 0755) == -1 && errno != EEXIST) {
                log_error("%s: cannot create the run directory: %s", dir, strerror(errno));
                return HAVEND_EXIT_FAILURE;
        }
        int fd = path_join(dir, PATH_LOCK, path);
        if (!fd)
                fd = open_locked(path);
        if (fd < 0) {
                if (fd != -EWOULDBLOCK)
                        log_error("cannot lock %s/%s: %s", dir, PATH_LOCK, strerror(-fd));
                return HAVEND_EXIT_FAILURE;
        }
        outlived_core_kill(fd);
        snprintf(text, sizeof(text), "%d\n", (int)getpid());
        lock_write(fd, text);
        s->lock = fd;
        return 0;
}

void lock_note_core(struct supervisor *s)
{
        char text[LOCK_TEXT];

        /* The child may not have executed haven-core yet, so it is identified by its start time and not by
         * its name. */
        snprintf(text, sizeof(text), "%d\n%d %llu\n", (int)getpid(), (int)s->core, process_started(s->core));
        lock_write(s->lock, text);
}

void lock_drop(struct supervisor *s)
{
        char path[PATH_SIZE];

        if (s->lock == -1)
                return;
        if (path_join(s->options.run_dir, PATH_LOCK, path) == 0)
                unlink(path);
        close(s->lock);
        s->lock = -1;
}
