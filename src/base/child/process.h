/* Creates a process and returns its PID, for programs that may block and that reap their children themselves.
 * Event loops use child.h instead. To run a program to its end, use run.h. */
#pragma once

#include <sys/types.h>

#define CHILD_DEV_NULL (-1)

/* By default, the program inherits everything that fork(2) and execve(2) preserve. */
struct child_spawn {
        char *const *argv; /* argv[0] is the path of the program. */
        char *const *env;  /* NULL for the environment that the child has after `prepare`. */
        /* The standard descriptors: 0 to inherit the caller's, CHILD_DEV_NULL, or a descriptor. */
        int input, output, errors;
        /* Optional. Runs in the child, before the standard descriptors are replaced. The function must not
         * close descriptors that it has not opened, but can mark them close-on-exec. */
        void (*prepare)(const void *user);
        const void *user;
};

/* Starts a program, and waits until it has been executed. Returns the PID or a negative errno. No process is
 * left after a failure. */
pid_t child_spawn(const struct child_spawn *spawn);

/* Calls `run` in a copy of this process, which then exits with the result and does not flush its streams.
 * Returns the PID or a negative errno. */
pid_t child_fork(int (*run)(const void *user), const void *user);

/* Like child_fork(), but connects the two processes with a socket pair of `type`. `run` receives the child's
 * end. Returns the caller's end or a negative errno. `ret_pid` may be NULL. */
[[nodiscard]] int child_fork_with_socket(int (*run)(int fd, const void *user), const void *user, int type,
                                         pid_t *ret_pid);

/* Waits until the child has exited. Returns its wait status or a negative errno. A negative `pid` is returned
 * unchanged, so the result of child_spawn() or child_fork() needs no separate check. */
int child_wait(pid_t pid);
