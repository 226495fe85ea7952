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
        if (liveness_process_start_time(core) != start)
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
                int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
                if (fd == -1)
                        return -errno;
                if (flock(fd, LOCK_EX | LOCK_NB) == -1) {
                        int error = -errno;
                        char text[LOCK_FILE_SIZE];
                        read_lock_file(fd, text);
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

int lock_file_acquire(struct supervisor *s)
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
                 liveness_process_start_time(s->core));
        write_lock_file(s->lock, text);
}

void lock_file_release(struct supervisor *s)
{
        char path[PATH_SIZE];

        if (s->lock == -1)
                return;
        if (path_join(s->options.run_dir, PATH_LOCK_FILE, path) == 0)
                unlink(path);
        close(s->lock);
        s->lock = -1;
}
