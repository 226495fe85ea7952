/* The node's event log: an append-only file of bounded size with one JSON line per event. haven-core calls
 * these functions from its event loop.
 *
 * PATH holds the newest events. When it reaches JOURNAL_SIZE_MAX, it is renamed to PATH.old, replacing the
 * previous file of that name. Event numbers continue across restarts. Each event is written immediately but
 * without fsync(), so killing haven-core loses nothing, while a power failure loses the last few seconds.
 * Lines that a power failure has damaged are skipped when the log is read.
 *
 * Once the journal is open, appending and reading never wait for the disk: a worker thread does the writing,
 * and reads are served from memory. A node whose disk hangs can therefore still report its events. */
#pragma once

#include "api/view.h"

/* Size in bytes at which the event log file is rotated. This is about five thousand events. */
#define JOURNAL_SIZE_MAX (1024 * 1024)
/* Maximum number of events that journal_read() returns. Reading that many blocks the event loop for a few
 * milliseconds. */
#define JOURNAL_READ_MAX 1000

struct journal;

/* Opens or creates `path`, and loads the existing events. Returns 0 or a negative errno. */
[[nodiscard]] int journal_open(const char *path, struct journal **ret_journal);
/* Frees the journal after waiting at most two seconds for pending writes. */
void journal_close(struct journal *j);

/* The input of journal_append(): the fields of a new event, except for its sequence number. */
struct journal_entry {
        int64_t wall_us;
        const char *kind, *code, *subject, *text;
        const char *epoch; /* May be NULL. */
};

/* Creates an event from `entry`, stores it in memory and in `ret_event`, and queues it for writing. Strings
 * that are too long are truncated. Returns 0, or a negative errno if events are currently not reaching the
 * disk; this event may then exist only in memory. */
[[nodiscard]] int journal_append(struct journal *j, const struct journal_entry *entry,
                                 struct view_event *ret_event);

typedef void journal_read_fn(void *user, const struct view_event *e);

/* Calls `on_event`, oldest first, for the last `count` events (at most JOURNAL_READ_MAX) whose number is
 * greater than `after`. */
void journal_read(struct journal *j, uint64_t after, int count, journal_read_fn *on_event, void *user);
