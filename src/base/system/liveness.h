/* Asks the kernel whether a process, or any process in a cgroup, is still running. */
#pragma once

#include <sys/types.h>

/* Returns the start time of a process in clock ticks since boot (field 22 of /proc/PID/stat, see proc(5)), or
 * 0 if the process does not exist. The PID and the start time together identify a process even if PIDs are
 * reused. */
unsigned long long liveness_process_start_time(pid_t pid);

/* Returns true if the cgroup directory `path` or a cgroup below it contains a process (cgroup.events, see
 * cgroups(7)). Returns false if `path` is "" or does not exist. Returns true if the state cannot be read, so
 * that processes that might still be running are never assumed to have exited. */
bool liveness_cgroup_is_populated(const char *path);
