/* Creates a child process inside a cgroup and new namespaces. Only child.c uses this module; see `struct
 * child_containment` in child.h for the contract. */
#pragma once

#include "base/child/child.h"

/* Creates the process for `setup`, whose `containment` must be set, without waiting for execve(). fd[i]
 * becomes descriptor i of the child. The caller reaps the child and closes the pidfd. Returns 0 or a negative
 * errno. */
int contained_spawn(const struct child_setup *setup, const int *fd, size_t count, pid_t *ret_pid,
                    int *ret_pidfd);
