/* Tracks the mount points inside a mirrored directory. Mounting causes no file event, and haven-mirror sees
 * the covered entry through its private mount, so only the mount table shows that a path has changed. */
#pragma once

#include "resource/mirror/scan/path_set.h"

#include <stdio.h>

struct scan;

/* A zeroed struct is the initial state. */
struct inner_mounts {
        FILE *table;            /* open only to be notified of changes */
        struct path_set points; /* the mount points that are not excluded */
};

/* Reads the mount table if it has changed. Adds the mount points that have appeared or disappeared to
 * `marks`, and returns true if there are any. */
bool inner_mounts_refresh(struct scan *l, struct path_set *marks);
/* Returns true if the entry is a mount point that the setting `exclude` does not cover. */
bool inner_mounts_contain(const struct scan *l, const char *dir, const char *name, bool is_directory);
void inner_mounts_destroy(struct inner_mounts *m);
