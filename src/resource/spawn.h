/* Starts the programs of resources without haven-core's special settings. A program gets the normal
 * scheduling class, default signal handling, only the given descriptors, and its own session. It can also be
 * placed in a cgroup and in new namespaces.
 *
 * The caller does not wait for execve(), because a busy machine can be slow to schedule the child. If the
 * program cannot be executed, the child prints an error to its standard error and exits with status 127. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

struct spawn_want {
        char *const *argv; /* argv[0] is the path of the program. */
        char *const *env;
        const char *cgroup; /* The directory of the cgroup, or "" for none. */
        bool namespaces;    /* Run as the init process of a new PID namespace, with a new mount namespace. */
        /* Start with all signals blocked, so that none is lost before the program can read them. */
        bool signals_blocked;
        const int *fd; /* fd[i] becomes descriptor i of the child. */
        size_t fd_count;
};

/* Starts the program, and stores its PID and a pidfd that becomes readable when it exits. The caller reaps
 * the child with spawn_collect() and closes the pidfd. Returns 0 or a negative errno. With `namespaces`, the
 * errors -EPERM, -EINVAL, -ENOSPC and -ENOSYS mean that the kernel refuses to create the namespaces. */
int spawn_program(const struct spawn_want *want, pid_t *ret_pid, int *ret_pidfd);

/* Reaps a child and stores its wait status. Returns 0, -EAGAIN if the process is still running, or -ECHILD if
 * it is not a child of this process, so that its status is unknown. */
int spawn_collect(int pidfd, int *ret_status);

/* spawn_status_format() describes a wait status, for example as "exited with status 3" or "was killed by
 * SIGSEGV (11)". */
#define SPAWN_STATUS_TEXT 64
const char *spawn_status_format(int status, char text[static SPAWN_STATUS_TEXT]);
