/* The functions with which haven-data's main loop reads from and reaps its child processes, namely the
 * background jobs and the database server (engine.h). */
#pragma once

#include "resource/database/engine.h"

/* Enables data_oom_protect(). Must be called before root privileges are dropped. */
void data_oom_prepare(void);
/* Reads the pending output of both background child processes (`job` and `side_job`) without blocking. The
 * caller polls their `output_fd` descriptors. */
void data_job_read_output(struct data_context *d);
/* Reaps the jobs and the server, and returns true if any has exited. Must be called on SIGCHLD and in each
 * loop iteration. */
bool data_reap_children(struct data_context *d);
