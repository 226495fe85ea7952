/* Checks a director's ldirectord files for changes, and reads them if one has changed. The work runs in a
 * worker thread, so that a hung disk cannot delay heartbeats. */
#pragma once

#include "resource/director/plan.h"

#include <uv.h>

struct director_file_poller;

struct file_poll_result {
        /* The files that were passed to director_file_poller_start(), each marked as changed or unchanged.
         * Only the file list of this plan is used. */
        struct director_plan files;
        /* True if the files were read, because one had changed or because the caller asked for it. The fields
         * below are valid only in that case. */
        bool was_read;
        /* The services and real servers that plan_load_ldirectord_files() read from all files. */
        struct director_plan plan;
        int error;                        /* The return value of plan_load_ldirectord_files(). */
        char error_text[PLAN_ERROR_SIZE]; /* The error message of plan_load_ldirectord_files(). */
};

/* Starts the worker thread. After each check of the files, `on_looked` is called in the event loop, and may
 * take ownership of the result's `plan`. Returns 0 or a negative errno. */
int director_file_poller_new(uv_loop_t *loop, void (*on_looked)(void *user, struct file_poll_result *l),
                             void *user, struct director_file_poller **ret_poller);
/* Frees the worker without waiting for a check in progress. */
void director_file_poller_free(struct director_file_poller *poller);
/* Starts checking the ldirectord files for changes, unless a check is already in progress. With `read`, the
 * files are read even if none has changed. */
void director_file_poller_start(struct director_file_poller *poller, const struct plan_file *file,
                                size_t count, bool read);
