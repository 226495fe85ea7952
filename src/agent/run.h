/* Runs an OCF agent or haven-agent synchronously. The call blocks, so it is only for programs that can afford
 * to wait, not for an event loop. */
#pragma once

#include "base/instant.h"

#include <stdbool.h>
#include <stddef.h>

struct agent_run {
        char *const *argv; /* argv[0] is the path of the program. */
        char *const *env;
        span limit;
        int input;   /* The descriptor for standard input, or 0 for /dev/null. */
        bool errors; /* Whether to capture standard error in `output` as well. */
        char *output;
        size_t size; /* The size of `output`, including the NUL; excess output is discarded. */
        /* agent_run() sets the following fields. */
        size_t used;
        int status; /* The wait status, or -1 if the program timed out and was killed. */
};

/* Runs the program and collects its output. Returns 0, or a negative errno if the program cannot be run. The
 * function returns when the program exits, not at the end of the output, because processes that the program
 * has started might keep the pipe open. */
int agent_run(struct agent_run *run);
