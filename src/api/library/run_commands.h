/* Definitions that `haven run` and haven-core share. src/daemon/core/group/run_commands.c describes how they
 * cooperate. */
#pragma once

#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

/* A file in the run directory. Each `haven run` command holds a lock in it, and haven-core delays stopping
 * the group until that lock is released. */
#define RUN_COMMANDS_LOCK_FILE "runs"

/* From this offset on, `haven run` also locks one byte for each second that haven-core must wait for it. Each
 * group has 4096 bytes, which exceeds the longest grace period. */
static inline off_t run_commands_grace_offset(uint32_t group)
{
        return (off_t)((UINT64_C(1) << 32) + ((uint64_t)group << 12));
}

/* Writes to `path` the cgroup that contains all commands that `haven run` has started for `group` (a group,
 * or a lock), or "" if `root` is empty. The suffix "@run" keeps the name distinct from that of the group's
 * own cgroup. */
static inline void run_commands_cgroup_path(const char *root, const char *group, char path[static 1024])
{
        snprintf(path, 1024, "%s%s%s%s", root, *root ? "/" : "", *root ? group : "", *root ? "@run" : "");
}
