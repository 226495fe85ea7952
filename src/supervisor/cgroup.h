/* cgroup.h - the directory of cgroup2 that is ours: found, made, emptied by force, removed.
 *
 * cgroups(7), Documentation/admin-guide/cgroup-v2.rst. Everything below the directory was started by haven.
 */
#pragma once

#include "base/running.h"

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/* Behind the path of ours: the directory beside it with what outlives a release, the database servers. Their
 * data is safe with the former owner (rules.md, K1 to K8), and killing them would only cost their recovery.
 */
#define CGROUP_DATA ".data"

/* Where this process's own cgroup lies in the file system, from the texts of /proc/self/mountinfo and
 * /proc/self/cgroup. 0, -ENOENT if no cgroup2 is mounted that shows it, -ENAMETOOLONG. */
int cgroup_path_find(const char *mountinfo, const char *cgroup, char *path, size_t size);

/* Finds and makes OWN/haven.HASH for this run directory, several havends of one machine apart. What a
 * supervisor before us left in it is killed (`*ret_leftovers`: whether there was any) and removed. 0 or a
 * negative errno; then `path` is "". */
int cgroup_claim(const char *run_dir, char *path, size_t size, bool *ret_leftovers);

/* The path that cgroup_claim() would choose in the process `pid`; 0: in this process. 0 or a negative errno. */
int cgroup_path_for(pid_t pid, const char *run_dir, char *path, size_t size);
/* Moves every process in and below `from` to the same place below `to`, and removes `from`. 0, or a negative errno after
 * moving the processes back. */
int cgroup_move(const char *from, const char *to);

/* Whether the process is of those that outlive a release; `path` is ours. */
bool cgroup_lives_on(const char *path, pid_t pid);

/* Kills every process in it and below, SIGKILL. 0 or a negative errno. */
int cgroup_kill(const char *path);
/* Removes it and all below, and kills what is still in one: waits two seconds at most. 0, -EBUSY when a
 * process does not die, or another negative errno. */
int cgroup_clear(const char *path);
