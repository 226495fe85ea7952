/* journal.h - the node's history: one JSON line per event, append-only, bounded.
 *
 * PATH holds the newest events; at JOURNAL_SIZE_MAX it becomes PATH.old, replacing the one before. Numbers go
 * on across restarts. Each event is written at once and not fsynced: a killed core loses nothing, a power cut
 * the last seconds. What a power cut damaged is skipped when read.
 *
 * Nothing here waits for a disk once it is open: a thread writes, and what is read has been kept in memory.
 * So a node whose disk hangs still tells what happened. */
#pragma once

#include "api/view.h"

#define JOURNAL_SIZE_MAX (1024 * 1024) /* of one file: about five thousand events */
#define JOURNAL_READ_MAX 1000          /* events in one reading: a few milliseconds of the core's time */

struct journal;

/* Opens or creates `path`, and reads what it holds. 0, or a negative errno. */
int journal_open(const char *path, struct journal **ret_journal);
/* Waits for what is being written, two seconds at most. */
void journal_close(struct journal *j);

/* The members of struct view_event that the caller provides. */
struct journal_entry {
        int64_t wall_us;
        const char *kind, *code, *subject, *text;
        const char *epoch; /* may be NULL */
};

/* Fills `ret_event` and keeps it; it is on its way to the disk. 0, or a negative errno: events do not reach
 * the disk at present, and this one may be there in memory alone. Text that does not fit is cut. */
int journal_append(struct journal *j, const struct journal_entry *entry, struct view_event *ret_event);

typedef void journal_read_fn(void *user, const struct view_event *e);

/* Calls `on_event` for the last `count` events (JOURNAL_READ_MAX at most) numbered above `after`, the oldest
 * first. */
void journal_read(struct journal *j, uint64_t after, int count, journal_read_fn *on_event, void *user);
