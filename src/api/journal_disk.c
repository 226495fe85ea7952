/* The worker thread that appends to the event log file and rotates it. */
#include "api/journal_disk.h"

#include "api/journal.h"
#include "base/file.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* Requested capacity, in bytes, of the pipe in which events queue up while the disk hangs. The kernel may
 * grant less. */
#define PIPE_CAPACITY   (1024 * 1024)
#define CLOSE_TIMEOUT_S 2 /* Seconds to wait for a hung disk when closing. */

/* The event loop passes lines to the worker thread through a pipe. The two therefore share no lock, and the
 * capacity of the pipe limits the size of the queue. */
struct journal_disk {
        int pipe[2]; /* The thread reads from pipe[0]. */
        pthread_t thread;
        atomic_int error; /* Result of the most recent write: 0 or a negative errno. */
        atomic_int
                /* Reference count. The caller of journal_disk_open() and the worker thread each hold one
                 * reference, because a hung disk can keep the thread running after journal_disk_close(). */
                refcount;
        /* Only the worker thread uses the remaining fields. */
        char path[PATH_MAX];
        char old_path[PATH_MAX];
        int fd;
        off_t size;
        bool broken_line; /* The file ends with an incomplete line, so a newline must be written first. */
};

static bool ends_with_partial_line(const char *path, off_t size)
{
        char last;

        return size > 0 && file_read_at(path, &last, 1, size - 1) == 0 && last != '\n';
}

static int open_file(struct journal_disk *d)
{
        struct stat st;

        d->fd = open(d->path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0640);
        if (d->fd == -1)
                return -errno;
        d->size = fstat(d->fd, &st) == 0 && S_ISREG(st.st_mode) ? st.st_size : 0;
        d->broken_line = ends_with_partial_line(d->path, d->size);
        return 0;
}

static int rotate_file(struct journal_disk *d)
{
        if (rename(d->path, d->old_path) == -1)
                return -errno;
        close(d->fd);
        d->fd = -1;
        return open_file(d);
}

static int write_line(struct journal_disk *d, const char *line, size_t n)
{
        /* If the file could not be opened earlier, try again for each event, because a disk that was full or
         * read-only may have recovered. */
        int error = d->fd == -1 ? open_file(d) : 0;

        if (!error && d->size + (off_t)n > JOURNAL_SIZE_MAX)
                error = rotate_file(d);
        if (error)
                return error;
        if (d->broken_line) {
                if (write(d->fd, "\n", 1) != 1)
                        return -errno;
                d->size++;
                d->broken_line = false;
        }
        ssize_t r = write(d->fd, line, n);
        if (r == -1)
                return -errno;
        d->size += r;
        d->broken_line = (size_t)r < n;
        return d->broken_line ? -ENOSPC : 0;
}

/* Drops a reference, and frees `d` if it was the last one. */
static void drop_reference(struct journal_disk *d)
{
        if (atomic_fetch_sub(&d->refcount, 1) > 1)
                return;
        for (int i = 0; i < 2; i++)
                if (d->pipe[i] != -1)
                        close(d->pipe[i]);
        if (d->fd != -1)
                close(d->fd);
        free(d);
}

static void *writer_thread_main(void *argument)
{
        struct journal_disk *d = argument;
        /* Run at the lowest real-time priority, if permitted, so that events are written promptly even on a
         * busy machine. Otherwise the last events could be lost if haven-core is killed. */
        struct sched_param scheduling = {.sched_priority = sched_get_priority_min(SCHED_RR)};
        char text[2 * JOURNAL_LINE_MAX];
        size_t used = 0;
        ssize_t r;

        pthread_setschedparam(pthread_self(), SCHED_RR, &scheduling);
        while ((r = read(d->pipe[0], text + used, sizeof(text) - used)) > 0) {
                const char *line = text, *end;
                used += (size_t)r;
                while ((end = memchr(line, '\n', used - (size_t)(line - text)))) {
                        atomic_store(&d->error, write_line(d, line, (size_t)(end + 1 - line)));
                        line = end + 1;
                }
                used -= (size_t)(line - text);
                memmove(text, line, used);
                assert(used < JOURNAL_LINE_MAX);
        }
        drop_reference(d);
        return NULL;
}

static int start_writer_thread(struct journal_disk *d)
{
        int error = open_file(d);

        if (error)
                return error;
        if (pipe2(d->pipe, O_CLOEXEC) == -1)
                return -errno;
        if (fcntl(d->pipe[1], F_SETFL, O_NONBLOCK) == -1)
                return -errno;
        (void)fcntl(d->pipe[1], F_SETPIPE_SZ, PIPE_CAPACITY);
        d->refcount = 2;
        error = -pthread_create(&d->thread, NULL, writer_thread_main, d);
        if (error)
                d->refcount = 1;
        return error;
}

int journal_disk_open(const char *path, struct journal_disk **ret_disk)
{
        struct journal_disk *d = calloc(1, sizeof(*d));
        int error = 0;

        assert(d);
        d->fd = d->pipe[0] = d->pipe[1] = -1;
        d->refcount = 1;
        if (!text_copy(d->path, sizeof(d->path), path) ||
            (size_t)snprintf(d->old_path, sizeof(d->old_path), "%s.old", path) >= sizeof(d->old_path))
                error = -ENAMETOOLONG;
        if (!error)
                error = start_writer_thread(d);
        if (error) {
                drop_reference(d);
                return error;
        }
        *ret_disk = d;
        return 0;
}

void journal_disk_close(struct journal_disk *d)
{
        struct timespec until;

        if (!d)
                return;
        close(d->pipe[1]);
        d->pipe[1] = -1;
        clock_gettime(CLOCK_REALTIME, &until);
        until.tv_sec += CLOSE_TIMEOUT_S;
        if (pthread_timedjoin_np(d->thread, NULL, &until) != 0)
                pthread_detach(d->thread);
        drop_reference(d);
}

int journal_disk_write(struct journal_disk *d, const char *line, size_t n)
{
        assert(n > 0 && n <= JOURNAL_LINE_MAX && n <= PIPE_BUF && line[n - 1] == '\n');
        /* A write of at most PIPE_BUF bytes is atomic, so the line enters the pipe completely or not at
         * all. */
        if (write(d->pipe[1], line, n) == -1)
                return -errno;
        return atomic_load(&d->error);
}
