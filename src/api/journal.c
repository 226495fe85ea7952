/* Keeps the newest lines of the event log in memory and serves reads from there. journal_disk.c writes the
 * file. */
#include "api/journal.h"

#include "api/journal_disk.h"
#include "api/view_json.h"
#include "base/file.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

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
static bool previous_line(struct reverse_line_iterator *b, const char **ret_line, size_t *ret_n)
{
        if (b->end == b->start)
                return false;
        const char *stop = b->end - 1; /* The line's newline. */
        const char *newline = stop > b->start ? memrchr(b->start, '\n', (size_t)(stop - b->start)) : NULL;

        b->end = newline ? newline + 1 : b->start;
        *ret_line = b->end;
        *ret_n = (size_t)(stop - b->end);
        return true;
}

/* Steps to the previous event, skipping lines that are not valid events. Returns false if there is none. */
static bool previous_event(struct reverse_line_iterator *b, struct view_event *ret_event)
{
        const char *line;
        size_t n;

        while (previous_line(b, &line, &n)) {
                json_t *json = json_loadb(line, n, 0, NULL);
                int error = json ? view_event_from_json(json, ret_event) : -EBADMSG;
                json_decref(json);
                if (!error)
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
        struct reverse_line_iterator b = {text, text + n};
        const char *line;

        for (int i = 0; i < JOURNAL_READ_MAX && previous_line(&b, &line, &n); i++)
                ;
        return b.end;
}

/* Appends complete lines to the buffer. If the buffer is full, old lines are discarded first. */
static void append_to_buffer(struct journal *j, const char *lines, size_t n)
{
        if (j->used + n > j->capacity) {
                const char *newest = find_start_of_newest_lines(j->text, j->used);
                j->used -= (size_t)(newest - j->text);
                memmove(j->text, newest, j->used);
                while (j->used + n >
                       /* Grow the buffer until a quarter of it is free. Otherwise nearly every append would
                        * have to discard old lines. */
                       j->capacity / 4 * 3)
                        j->capacity *= 2;
                j->text = realloc(j->text, j->capacity);
                assert(j->text);
        }
        memcpy(j->text + j->used, lines, n);
        j->used += n;
}

/* Loads the newest lines of the file `path`, if it exists. Returns 0 or a negative errno. */
static int load_log_file(struct journal *j, const char *path, char *buffer)
{
        struct stat st;

        if (stat(path, &st) == -1)
                return errno == ENOENT ? 0 : -errno;
        if (!S_ISREG(st.st_mode))
                return 0;
        ssize_t n = file_read(path, buffer, FILE_SIZE_MAX);
        if (n == -EFBIG)
                /* haven never writes an event log this large. Ignore the file; the next rotation replaces
                 * it. */
                return 0;
        if (n < 0)
                return (int)n;
        /* Anything after the last newline is a line that a power failure left incomplete. */
        const char *newline = n ? memrchr(buffer, '\n', (size_t)n) : NULL;
        if (newline) {
                const char *newest = find_start_of_newest_lines(buffer, (size_t)(newline + 1 - buffer));
                append_to_buffer(j, newest, (size_t)(newline + 1 - newest));
        }
        return 0;
}

static int load_log_files(struct journal *j, const char *path)
{
        char old_path[PATH_MAX], *buffer = malloc(FILE_SIZE_MAX);
        struct view_event e;

        assert(buffer);
        int error = (size_t)snprintf(old_path, sizeof(old_path), "%s.old", path) < sizeof(old_path)
                            ? load_log_file(j, old_path, buffer)
                            : -ENAMETOOLONG;
        if (!error)
                error = load_log_file(j, path, buffer);
        free(buffer);
        struct reverse_line_iterator b = iterate_from_end(j);
        if (!error && previous_event(&b, &e))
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
        text_copy(e->text, sizeof(e->text), entry->text);

        json_t *json = view_event_to_json(e);
        size_t n = json_dumpb(json, line, sizeof(line) - 1, JSON_COMPACT);
        json_decref(json);
        assert(n > 0 && n < sizeof(line));
        line[n++] = '\n';
        append_to_buffer(j, line, n);
        return journal_disk_write(j->disk, line, n);
}

void journal_read(struct journal *j, uint64_t after, int count, journal_read_fn *on_event, void *user)
{
        int capacity = count > JOURNAL_READ_MAX ? JOURNAL_READ_MAX : count < 0 ? 0 : count, left = capacity;
        struct view_event *events = calloc((size_t)capacity + 1, sizeof(*events));
        struct reverse_line_iterator b = iterate_from_end(j);

        assert(events);
        while (left > 0 && previous_event(&b, &events[left - 1]) && events[left - 1].number > after)
                left--;
        for (int i = left; i < capacity; i++)
                on_event(user, &events[i]);
        free(events);
}
