/* Finds, creates, kills and removes the supervisor's cgroup (version 2). Every process below this cgroup was
 * started by haven.
 *
 * See cgroups(7) and the kernel's Documentation/admin-guide/cgroup-v2.rst. */
#pragma once

#include "base/system/liveness.h"

#include <stddef.h>
#include <sys/types.h>

/* Name suffix of the cgroup for database servers, which is a sibling of the supervisor's cgroup. These
 * servers are spared when the supervisor kills the groups' processes. Replication rules K1 to K8
 * (docs/internals/rules.md) ensure that a former primary cannot endanger the data, so killing it would only
 * make crash recovery necessary. */
#define CGROUP_DATABASE_SUFFIX ".data"

/* Finds the directory of the cgroup `own`, a path as in struct proc_cgroups, from the contents of /proc/self/mountinfo.
 * Returns 0, -ENOENT if no cgroup2 mount contains it, or -ENAMETOOLONG. */
int cgroup_path_find(const char *mountinfo, const char *own, char *path, size_t size);

/* Creates the cgroup haven.HASH below this process's own cgroup. HASH is derived from the run directory, to
 * keep several havend instances on one machine apart. Processes that an earlier supervisor left in the cgroup
 * are killed first, and *ret_leftovers tells whether there were any. Returns 0, or a negative errno with
 * `path` set to "". */
[[nodiscard]] int cgroup_create_root(const char *run_dir, char *path, size_t size, bool *ret_leftovers);

/* Writes to `path` the cgroup that cgroup_create_root() would choose in the process `pid`, or in this process
 * if `pid` is 0. Returns 0 or a negative errno. */
[[nodiscard]] int cgroup_root_path_for_pid(pid_t pid, const char *run_dir, char *path, size_t size);
/* Moves every process in the cgroup `from` and its descendants to the corresponding cgroup under `to`, and
 * removes `from`. Returns 0. On failure, moves the processes back and returns a negative errno. */
[[nodiscard]] int cgroup_move(const char *from, const char *to);

/* Returns whether the process belongs to a database server, which must be spared when the groups' processes
 * are killed. Such processes are in the cgroup whose name is `path` (the supervisor's cgroup) followed by
 * CGROUP_DATABASE_SUFFIX. */
bool cgroup_is_database_process(const char *path, pid_t pid);

/* Sends SIGKILL to every process in the cgroup and below it. Returns 0 or a negative errno. */
int cgroup_kill(const char *path);
/* Kills the remaining processes, waits for up to two seconds, and removes the cgroup with all its
 * descendants. Returns 0, -EBUSY if a process does not exit, or another negative errno. */
int cgroup_kill_and_remove(const char *path);
