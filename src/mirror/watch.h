/* watch.h - where something changes in the tree, as the kernel tells it (fanotify(7), the whole file system). It
 * is only the hurry: the truth is the look (M3). What this process does itself is not told. */
#pragma once

#include "base/instant.h"
#include "mirror/marks.h"
#include "mirror/tree.h"
#include "mirror/writes.h"

struct watch;

/* NULL: this file system or machine has no such thing; `errno` says why. */
struct watch *watch_new(const struct tree *t);
void watch_free(struct watch *w);
/* For a test that changes the tree itself: what this process does is told from now on, too. */
void watch_own(struct watch *w);
/* Becomes readable when there is something. */
int watch_fd(const struct watch *w);
/* Something that grows with what is there to be read. */
int watch_pending(const struct watch *w);
/* Whether there is something to be read, or is soon. */
bool watch_wait(const struct watch *w, span most);
/* The writes in the whole file system, as far as their events have been read. */
const struct writes *watch_writes(const struct watch *w);
void watch_read(struct watch *w, struct marks *marks);
