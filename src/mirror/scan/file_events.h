/* Receives file events for the tree from the kernel (fanotify(7), for the whole file system). Events only say
 * where to scan without delay; the scan determines what has changed (mirror rule M3). Changes that this
 * process makes itself are not reported. */
#pragma once

#include "base/instant.h"
#include "mirror/fs/tree.h"
#include "mirror/scan/path_set.h"

struct file_events;

/* Starts watching the mirrored directory for changes with fanotify. Returns NULL with `errno` set if file
 * events are unavailable. */
struct file_events *file_events_new(const struct mirror_tree *t);
void file_events_free(struct file_events *w);
/* Reports this process's own changes as well. For tests that change the tree themselves. */
void file_events_include_own_changes(struct file_events *w);
/* Returns a number that grows with the amount of queued events. */
int file_events_pending(const struct file_events *w);
/* Waits at most `timeout`, which must be less than a second. Returns true if events are queued. `w` may be NULL. */
bool file_events_wait(const struct file_events *w, span timeout);
/* Returns true if it is certain that the open file has not been written since `since_ms`
 * (mirror_now_ms()). Only the events that file_events_read() has read so far count. */
bool file_events_unwritten_since(const struct file_events *w, int fd, int64_t since_ms);
/* Reads all queued events, and adds the affected paths to `marks`. */
void file_events_read(struct file_events *w, struct path_set *marks);
