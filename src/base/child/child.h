/* Runs a child process, such as haven-checker or an alert program, and reports its exit in the event loop.
 * See supervised.h for helpers that are restarted, and run.h for callers that can wait.
 *
 * The child does not inherit haven-core's special settings. It starts with the normal scheduling class, nice
 * 0, no protection from the OOM killer, default signal handling, its own session, and only the given
 * descriptors. The event loop never waits for execve(), and thus for the disk that holds the executable.
 * Unless the child is contained (see struct child_containment), a separate thread creates it (spawn.h). The
 * exit is detected through a pidfd. No other code in the process may reap children with waitpid(-1). */
#pragma once

#include <uv.h>

struct child;

/* Called when the child has exited. `status` is a wait status as from waitpid(2). If the program could not be
 * started, the upper bits of `status` also hold the errno, which child_status_exec_errno() extracts. The
 * `struct child` is freed automatically after the call. */
typedef void child_exit_fn(void *user, int status);

/* The status that is reported if waitid() fails, for example because an adopted process (child_adopt()) is
 * not a child of this process. Do not pass this value to the child_status_*() functions. */
#define CHILD_STATUS_UNKNOWN (-1)

/* Options for running a resource's process in a cgroup or in its own namespaces. Such a process is called
 * contained. It is created before child_start() returns, so that it cannot appear after its resource has been
 * stopped. It gets umask 022, exactly the given environment, and the parent's OOM score adjustment. If the
 * program cannot be executed, the child prints the cause to its standard error and exits with status 127. */
struct child_containment {
        const char *cgroup; /* The directory of the cgroup, or "" for none. */
        /* Run as the init process of a new PID namespace, with a new mount namespace. If the kernel refuses,
         * child_start() returns -EPERM, -EINVAL, -ENOSPC or -ENOSYS. */
        bool namespaces;
        /* Start with all signals blocked, so that none is lost before the program can read them. */
        bool signals_blocked;
};

struct child_setup {
        uv_loop_t *loop;
        char *const *argv;        /* argv[0] must be an absolute path. */
        char *const *environment; /* The complete environment. */
        int stdin_fd;             /* Standard input, or -1 for /dev/null. The caller keeps the descriptor. */
        int output_fd;            /* Standard output and error, or 0 to use the parent's standard error. */
        int extra_fd;             /* Becomes descriptor 3, or -1 for none. The caller keeps the descriptor. */
        int second_extra_fd;      /* Becomes descriptor 4, or 0 for none. Requires `extra_fd`. */
        bool discard_stdout;      /* Send only standard error to `output_fd`. */
        /* The cgroup and namespaces of the child, or NULL for an ordinary child. */
        const struct child_containment *containment;
        child_exit_fn *on_exit;
        void *user;
};

/* Starts the child. Returns 0, or a negative errno, in which case `on_exit` is never called. A failure to
 * execute the program is reported later, through `on_exit`. */
[[nodiscard]] int child_start(const struct child_setup *setup, struct child **ret_child);
/* Monitors an existing process, such as one that an earlier haven-core has started. Takes ownership of
 * `pidfd`, even on failure. Signal the process only with child_signal_process(), which uses the pidfd,
 * because its real parent can reap it and its PID can then be reused. Returns 0 or -ENOMEM. */
int child_adopt(uv_loop_t *loop, pid_t pid, int pidfd, child_exit_fn *on_exit, void *user,
                struct child **ret_child);
/* Returns the PID, or 0 if the process has not been created yet. */
int child_pid(const struct child *child);
/* Sends a signal to the child's process group. If the process does not exist yet, the signal is sent as soon
 * as it does. */
void child_signal(struct child *child, int signal);
/* Like child_signal(), but signals only the process itself. Returns 0 or a negative errno. */
[[nodiscard]] int child_signal_process(struct child *child, int signal);
/* Like child_signal_process(), but the receiver sees the code SI_QUEUE, which kill(1) does not send. */
int child_queue_signal(struct child *child, int signal);
/* Cancels the exit callback, and kills the child unless it exits within `grace_ms` (0 kills it immediately).
 * The `struct child` is freed when the process has exited, and keeps the event loop alive until then. */
void child_abandon_and_kill(struct child *child, uint64_t grace_ms);
/* Cancels the exit callback and frees the `struct child`, but leaves the process running. */
void child_detach(struct child *child);

/* Returns the errno with which the program failed to start, or 0 if it started. */
int child_status_exec_errno(int status);

#define CHILD_STATUS_TEXT_SIZE 64
/* Describes a status, for example as "exit status 3", "killed by signal 9 (Killed)" or "cannot execute: No
 * such file or directory". Returns `text`. */
const char *child_status_format(int status, char text[static CHILD_STATUS_TEXT_SIZE]);
/* Describes the wait status of a resource's process (see struct child_containment) as a verb phrase, such as
 * "exited with status 3" or "was killed by SIGSEGV (11)". Exit status 128 + N counts as signal N, as shells
 * and haven-guard report it. Returns `text`. */
const char *child_status_phrase(int status, char text[static CHILD_STATUS_TEXT_SIZE]);
