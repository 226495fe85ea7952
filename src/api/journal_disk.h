/* Writes the lines of the event log to its file in a worker thread. A hung disk can therefore delay or lose
 * events, but never delays a heartbeat. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>

/* Maximum size of an event as a JSON line. Escaping can expand each byte of the text to six ("\u001f"). */
#define JOURNAL_LINE_MAX 4096

struct journal_disk;

/* Opens or creates `path` for appending, and starts the thread. Returns 0 or a negative errno. */
int journal_disk_open(const char *path, struct journal_disk **ret_disk);
/* Closes the writer after waiting at most two seconds for pending writes. */
void journal_disk_close(struct journal_disk *d);

/* Queues a line, including its newline, without blocking. Returns -EAGAIN if the queue is full and the line
 * is lost. Otherwise returns the result of the most recently completed write: 0 or a negative errno. */
int journal_disk_write(struct journal_disk *d, const char *line, size_t n);
