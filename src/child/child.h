/* child.h - a program run beside us, on the loop: for the checker and for alerts.
 *
 * The child starts clean whatever the core has become: an ordinary scheduling class, nice 0, no protection
 * from the OOM killer, default signals, a session of its own, and no descriptor but those given. It is born
 * beside the loop (birth.h), which never waits for a program's disk. Exits are seen by pidfd; nobody else may
 * wait for our children by pid -1. */
#pragma once

#include <uv.h>

struct child;

/* `status` as from waitpid(2), and more: see below. The child frees itself after this. */
typedef void child_exit_fn(void *user, int status);

struct child_setup {
        uv_loop_t *loop;
        char *const *argv;        /* argv[0] is an absolute path */
        char *const *environment; /* whole */
        int stdin_fd;             /* -1: /dev/null. Stays the caller's */
        int output_fd;            /* gets its standard output and error; 0: our own standard error */
        int extra_fd;             /* becomes descriptor 3; -1: none. Stays the caller's */
        child_exit_fn *on_exit;
        void *user;
};

/* 0, or a negative errno: then there is no callback. That a program cannot be run is known later: it is its end. */
int child_start(const struct child_setup *setup, struct child **ret_child);
/* 0: there is no process yet. */
int child_pid(const struct child *child);
/* To the child and everything in its session's process group. */
void child_signal(struct child *child, int signal);
/* Forgets it: no callback; killed now, or after `grace_ms` if it has not gone by itself. It frees itself when
 * it is gone; the loop stays alive so long. */
void child_forget(struct child *child, uint64_t grace_ms);
/* Forgets it and lets it live. */
void child_release(struct child *child);

/* Why the program was not run, an errno; 0: it was. */
int child_status_error(int status);

#define CHILD_STATUS_TEXT 64
/* "exit status 3", "killed by signal 9 (Killed)", "not run: No such file or directory". Returns `text`. */
const char *child_status_format(int status, char text[static CHILD_STATUS_TEXT]);
