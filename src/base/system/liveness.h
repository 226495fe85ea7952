/* Asks the kernel whether any process in a cgroup is still running. */
#pragma once

/* Returns true if the cgroup directory `path` or a cgroup below it contains a process (cgroup.events, see
 * cgroups(7)). Returns false if `path` is "" or does not exist. Returns true if the state cannot be read, so
 * that processes that might still be running are never assumed to have exited. */
bool liveness_cgroup_is_populated(const char *path);
