/* Gives a systemd service the write access that its unit declares, after the node has become the primary
 * (stale_mounts.h). */
#pragma once

#include <limits.h>
#include <stdbool.h>

#define UNIT_NAME_SIZE 256

struct unit_paths {
        char unit[UNIT_NAME_SIZE];
        bool declared; /* ReadWritePaths= or BindPaths= names something in the mirrored directory */
        /* a path that the systemd unit declares writable but that is still read-only for the process, or
         * "" */
        char read_only[PATH_MAX];
};

/* Returns true if `path` is on a read-only mount in the mount namespace of the process `pid`. */
bool unit_paths_is_read_only(int pid, const char *path);
/* Finds the paths in the mirrored directory that the systemd unit of process `pid` declares as writable, and
 * asks systemd to mount those again that are read-only for the process. `tree` is the real path of the
 * mirrored directory. */
void unit_paths_restore_writable(int pid, const char *tree, struct unit_paths *ret);
