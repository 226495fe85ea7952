/* Receives file events for the tree from the kernel (fanotify(7), for the whole file system). Events only say
 * where to scan without delay; the scan determines what has changed (M3). Changes that this process makes
 * itself are not reported. */
#pragma once

#include "base/instant.h"
#include "resource/mirror/scan/path_set.h"
#include "resource/mirror/fs/tree.h"
#include "resource/mirror/integrity/write_tracker.h"

struct watch;

/* Starts watching. Returns NULL with `errno` set if file events are unavailable. */
struct watch *watch_new(const struct tree *t);
void watch_free(struct watch *w);
/* Reports this process's own changes as well. For tests that change the tree themselves. */
void watch_own(struct watch *w);
/* Returns a descriptor that becomes readable when events are queued. */
int watch_fd(const struct watch *w);
/* Returns a number that grows with the amount of queued events. */
int watch_pending(const struct watch *w);
/* Waits at most `most`, which must be less than a second. Returns true if events are queued. */
bool watch_wait(const struct watch *w, span most);
/* Returns the record of writes in the whole file system, as far as their events have been read. */
const struct writes *watch_writes(const struct watch *w);
/* Reads all queued events, and adds the affected paths to `marks`. */
void watch_read(struct watch *w, struct marks *marks);
