/* Runs a program and waits for it. The calls block, so they are only for programs and threads that can afford
 * to wait. Event loops use child.h instead. */
#pragma once

#include "base/instant.h"

#include <stddef.h>

/* The parameters and results of child_run(). By default, the program runs in its own session and in the root
 * directory. It has no blocked signals, and its standard descriptors are connected to /dev/null. */
struct child_run {
        char *const *argv; /* argv[0] is the path of the program. */
        bool search_path;  /* Look up argv[0] in the caller's PATH instead. */
        char *const *env;  /* NULL for CHILD_DEFAULT_ENVIRONMENT (environment.h). */
        span limit;        /* The time limit, or SPAN_FOREVER. */
        /* Keep the caller's session, working directory and standard descriptors, as a shell would. */
        bool foreground;
        /* Optional. Runs in the child just before execve(), where only async-signal-safe calls are
         * allowed. */
        void (*prepare)(void);
        int input; /* The descriptor for standard input, or 0 for the default. */

        /* Standard output is captured if either `output` or `on_output` is set. */
        bool errors; /* Whether to capture standard error as well. */
        char *output;
        size_t size; /* The size of `output`, including the NUL; excess output is discarded. */
        /* Receives the output in pieces. If the callback returns false, the program is killed. */
        bool (*on_output)(void *user, const char *bytes, size_t n);
        void *user;

        /* child_run() sets the following fields. */
        size_t used;    /* The length of the text in `output`. */
        int status;     /* The wait status, or -1 if the program timed out or `on_output` returned false. */
        int exec_error; /* If the program could not be executed, the errno; the exit status is then 127. */
};

/* Runs the program and collects its output. Returns 0, or a negative errno if no process can be created or
 * monitored. The function returns when the program exits, not at the end of the output, because processes
 * that the program has started might keep the pipe open. */
[[nodiscard]] int child_run(struct child_run *run);

/* Like child_run(), but returns whether the program has succeeded. Unless `ret_output` is NULL, the function stores the
 * whole output even after a failure, and the caller frees it. */
bool child_run_and_read(struct child_run *run, char **ret_output);

/* Runs a system tool with the default options of struct child_run, and stores its output and error messages
 * in `text`. Returns the exit status, or -1 if no process could be created, or if the tool was killed or
 * exceeded `limit`. */
int child_run_tool(char *const *argv, span limit, char *text, size_t size);
