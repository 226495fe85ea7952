/* Runs one command of a resource to completion in haven-core's event loop, and captures a limited amount of
 * its output. When the time limit expires, the command gets SIGTERM and then SIGKILL.
 *
 * The command runs in its own session, and gets PATH and LC_ALL=C through the environment that the caller
 * supplies. Background processes that the command leaves behind keep running when it exits. */
#pragma once

#include "base/instant.h"

#include <uv.h>

#define ACTION_TEXT_SIZE 1280 /* Enough for the last 1 KiB of output and the exit status. */

struct action;

struct action_request {
        char *const *argv; /* argv[0] is the path of the program. */
        char *const *env;
        const char *cgroup; /* The directory of the command's cgroup, or "" for none. */
        span timeout;       /* Zero for no time limit. */
};

struct action_result {
        int status;     /* The wait status, or -1 if the command did not exit even after SIGKILL. */
        bool timed_out; /* The command was terminated because its time limit expired. */
        bool aborted;   /* The command was terminated by action_terminate() or action_kill(). */
        bool killed;    /* The command got SIGKILL. */
        /* Standard output and error: the first 4 KiB, and up to 4 KiB from the end. Valid only during the
         * callback. */
        const char *output;
        const char *text;        /* A one-line message with the exit status and the end of the output. */
        const char *output_tail; /* That end alone, or "". May be NULL if `status` is -1. */
};

bool action_succeeded(const struct action_result *result);

/* Called when the command has finished. The action is freed automatically when the callback returns. */
typedef void action_done_fn(void *user, const struct action_result *result);

/* Starts the command. `want` needs to be valid only during the call. Returns 0 or a negative errno. `on_done`
 * is never called before this function has returned. */
[[nodiscard]] int action_run(uv_loop_t *loop, const struct action_request *want, action_done_fn *on_done,
                             void *user, struct action **ret_action);
/* Sends SIGTERM immediately and SIGKILL after ACTION_KILL_GRACE. `on_done` is called when the command has
 * exited. */
void action_terminate(struct action *a);
/* Sends SIGKILL immediately. `on_done` is called when the command has exited. */
void action_kill(struct action *a);
/* Frees the action, which may be NULL. The command keeps running, and `on_done` is not called. */
void action_free(struct action *a);

#define ACTION_KILL_GRACE span_s(2)
