/* Definitions that `haven run` and haven-core share. src/core/runs.c describes how they cooperate. */
#pragma once

#include <stdio.h>

#define RUNS_FILE "runs" /* In the run directory. */

/* Writes the path of the parent cgroup for the commands that run with `group`, or "" if `root` is empty. The
 * name cannot collide with a group's own cgroup. */
static inline void runs_cgroup(const char *root, const char *group, char path[static 1024])
{
        snprintf(path, 1024, "%s%s%s%s", root, *root ? "/" : "", *root ? group : "", *root ? "@run" : "");
}
