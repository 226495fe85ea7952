/* Finds and signals the cgroups (version 2) that systemd manages. */
#pragma once

#include <stddef.h>

/* Converts a path as in /proc/PID/cgroup to a directory, which need not exist. */
void cgroup_tree_directory(const char *control_group, char *directory, size_t size);
/* The reverse conversion. Returns a part of `directory`, or "". */
const char *cgroup_tree_control_group(const char *directory);
/* Sends a signal to the processes of a cgroup and its descendants. A process that is being forked can be missed. */
void cgroup_tree_signal(const char *directory, int signal_number);
