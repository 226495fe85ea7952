/* Keeps the newest lines of the event log in memory and serves reads from there. A thread writes the
 * file. */
#include "api/journal.h"

#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* --- The file --- */

/* A worker thread appends the lines of the event log to its file, and rotates the file. A hung disk can therefore
 * delay or lose events, but never delays a heartbeat. */

/* Maximum size of an event as a JSON line. Escaping can expand each byte of the text to six ("\u001f"). */
#define JOURNAL_LINE_MAX 4096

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
        /* The caller of journal_disk_open() and the worker thread each hold one reference, because a hung disk
         * can keep the thread running after journal_disk_close(). */
        atomic_int refcount;
        /* Only the worker thread uses the remaining fields. */
        char path[PATH_MAX];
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
        if (rename(d->path, PATH_FORMAT("%s.old", d->path)) == -1)
                return -errno;
        cleanup_close(&d->fd);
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
        cleanup_close(&d->pipe[0]);
        cleanup_close(&d->pipe[1]);
        cleanup_close(&d->fd);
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
        return nullptr;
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
        error = -pthread_create(&d->thread, nullptr, writer_thread_main, d);
        if (error)
                d->refcount = 1;
        return error;
}

/* Opens or creates `path` for appending, and starts the thread. Returns 0 or a negative errno. */
static int journal_disk_open(const char *path, struct journal_disk **ret_disk)
{
        struct journal_disk *d = calloc(1, sizeof(*d));

        assert(d);
        d->fd = d->pipe[0] = d->pipe[1] = -1;
        d->refcount = 1;
        int error = text_copy(d->path, sizeof(d->path), path) ? start_writer_thread(d) : -ENAMETOOLONG;
        if (error) {
                drop_reference(d);
                return error;
        }
        *ret_disk = d;
        return 0;
}

/* Closes the writer after waiting at most two seconds for pending writes. */
static void journal_disk_close(struct journal_disk *d)
{
        struct timespec until;

        if (!d)
                return;
        cleanup_close(&d->pipe[1]);
        clock_gettime(CLOCK_REALTIME, &until);
        until.tv_sec += CLOSE_TIMEOUT_S;
        if (pthread_timedjoin_np(d->thread, nullptr, &until) != 0)
                pthread_detach(d->thread);
        drop_reference(d);
}

/* Queues a line, including its newline, without blocking. Returns -EAGAIN if the queue is full and the line
 * is lost. Otherwise returns the result of the most recently completed write: 0 or a negative errno. */
static int journal_disk_write(struct journal_disk *d, const char *line, size_t n)
{
        assert(n > 0 && n <= JOURNAL_LINE_MAX && n <= PIPE_BUF && line[n - 1] == '\n');
        /* A write of at most PIPE_BUF bytes is atomic, so the line enters the pipe completely or not at
         * all. */
        if (write(d->pipe[1], line, n) == -1)
                return -errno;
        return atomic_load(&d->error);
}

/* --- The event log --- */

/* Size of the largest event log file that is loaded at startup: the rotation size plus one line. */
#define FILE_SIZE_MAX    (JOURNAL_SIZE_MAX + JOURNAL_LINE_MAX)
#define INITIAL_CAPACITY (32 * 1024)

struct journal {
        struct journal_disk *disk;
        uint64_t last; /* Number of the last event. */
        /* The newest lines, in the same format as in the file. When old lines are discarded to make room, the
         * last JOURNAL_READ_MAX lines are always kept. */
        char *text;
        size_t used, capacity;
};

/* An iterator over lines, from the last to the first. */
struct reverse_line_iterator {
        const char *start;
        const char *end; /* End of the part not yet visited, just after a newline. */
};

/* Steps to the previous line. Returns false if there is none. */
static bool previous_line(struct reverse_line_iterator *lines, const char **ret_line, size_t *ret_n)
{
        if (lines->end == lines->start)
                return false;
        const char *stop = lines->end - 1; /* The line's newline. */
        const char *newline =
                stop > lines->start ? memrchr(lines->start, '\n', (size_t)(stop - lines->start)) : nullptr;

        lines->end = newline ? newline + 1 : lines->start;
        *ret_line = lines->end;
        *ret_n = (size_t)(stop - lines->end);
        return true;
}

/* Steps to the previous event, skipping lines that are not valid events. Returns false if there is none. */
static bool previous_event(struct reverse_line_iterator *lines, struct view_event *ret_event)
{
        const char *line;
        size_t n;

        while (previous_line(lines, &line, &n)) {
                json_auto_t *json = json_loadb(line, n, 0, nullptr);
                if (view_event_from_json(json, ret_event) == 0)
                        return true;
        }
        return false;
}

static struct reverse_line_iterator iterate_from_end(const struct journal *j)
{
        return (struct reverse_line_iterator){j->text, j->text + j->used};
}

/* Returns the start of the last JOURNAL_READ_MAX lines. */
static const char *find_start_of_newest_lines(const char *text, size_t n)
{
        struct reverse_line_iterator lines = {text, text + n};
        const char *line;

        for (int i = 0; i < JOURNAL_READ_MAX && previous_line(&lines, &line, &n); i++)
                ;
        return lines.end;
}

/* Appends complete lines to the buffer. If the buffer is full, old lines are discarded first. */
static void append_to_buffer(struct journal *j, const char *lines, size_t n)
{
        if (j->used + n > j->capacity) {
                const char *newest = find_start_of_newest_lines(j->text, j->used);
                j->used -= (size_t)(newest - j->text);
                memmove(j->text, newest, j->used);
                /* Grow the buffer until a quarter of it is free. Otherwise nearly every append would have to
                 * discard old lines. */
                while (j->used + n > j->capacity / 4 * 3)
                        j->capacity *= 2;
                j->text = realloc(j->text, j->capacity);
                assert(j->text);
        }
        memcpy(j->text + j->used, lines, n);
        j->used += n;
}

/* Loads the newest lines of the file `path`, if it exists. Returns 0 or a negative errno. */
static int load_log_file(struct journal *j, const char *path)
{
        auto_free char *buffer = nullptr;
        struct stat st;

        if (stat(path, &st) == -1)
                return errno == ENOENT ? 0 : -errno;
        if (!S_ISREG(st.st_mode))
                return 0;
        ssize_t n = file_read_all(path, FILE_SIZE_MAX, &buffer);
        if (n == -EFBIG)
                /* haven never writes an event log this large. Ignore the file; the next rotation replaces
                 * it. */
                return 0;
        if (n < 0)
                return (int)n;
        /* Anything after the last newline is a line that a power failure left incomplete. */
        const char *newline = n ? memrchr(buffer, '\n', (size_t)n) : nullptr;
        if (newline) {
                const char *newest = find_start_of_newest_lines(buffer, (size_t)(newline + 1 - buffer));
                append_to_buffer(j, newest, (size_t)(newline + 1 - newest));
        }
        return 0;
}

static int load_log_files(struct journal *j, const char *path)
{
        int error = load_log_file(j, PATH_FORMAT("%s.old", path));
        struct view_event e;

        if (!error)
                error = load_log_file(j, path);
        struct reverse_line_iterator lines = iterate_from_end(j);
        if (!error && previous_event(&lines, &e))
                j->last = e.number;
        return error;
}

int journal_open(const char *path, struct journal **ret_journal)
{
        struct journal *j = calloc(1, sizeof(*j));

        assert(j);
        j->capacity = INITIAL_CAPACITY;
        j->text = malloc(j->capacity);
        assert(j->text);
        int error = load_log_files(j, path);
        if (!error)
                error = journal_disk_open(path, &j->disk);
        if (error) {
                journal_close(j);
                return error;
        }
        *ret_journal = j;
        return 0;
}

void journal_close(struct journal *j)
{
        if (!j)
                return;
        journal_disk_close(j->disk);
        free(j->text);
        free(j);
}

int journal_append(struct journal *j, const struct journal_entry *entry, struct view_event *ret_event)
{
        struct view_event *e = ret_event;
        char line[JOURNAL_LINE_MAX];

        memset(e, 0, sizeof(*e));
        e->number = ++j->last;
        e->wall_us = entry->wall_us;
        text_copy(e->kind, sizeof(e->kind), entry->kind);
        text_copy(e->code, sizeof(e->code), entry->code);
        text_copy(e->subject, sizeof(e->subject), entry->subject);
        text_copy(e->epoch, sizeof(e->epoch), entry->epoch ? entry->epoch : "");
        text_abridge(e->text, sizeof(e->text), entry->text);

        json_auto_t *json = view_event_to_json(e);
        size_t n = json_dumpb(json, line, sizeof(line) - 1, JSON_COMPACT);
        assert(n > 0 && n < sizeof(line));
        line[n++] = '\n';
        append_to_buffer(j, line, n);
        return journal_disk_write(j->disk, line, n);
}

void journal_read(struct journal *j, uint64_t after, int count, journal_read_fn *on_event, void *user)
{
        int capacity = count > JOURNAL_READ_MAX ? JOURNAL_READ_MAX : count < 0 ? 0 : count, left = capacity;
        struct view_event *events = calloc((size_t)capacity + 1, sizeof(*events));
        struct reverse_line_iterator lines = iterate_from_end(j);

        assert(events);
        while (left > 0 && previous_event(&lines, &events[left - 1]) && events[left - 1].number > after)
                left--;
        for (int i = left; i < capacity; i++)
                on_event(user, &events[i]);
        free(events);
}
