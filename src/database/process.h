/* The functions with which haven-data's main loop reads from and reaps its child processes, namely the
 * background jobs and the database server (engine.h). */
#pragma once

#include "database/engine.h"

/* Reads the pending output of both background child processes (`job` and `side_job`) without blocking. The
 * caller polls their `output_fd` descriptors. */
void data_job_read_output(struct data_context *d);
/* Reaps the jobs and the server, and returns true if any has exited. Must be called on SIGCHLD and in each
 * loop iteration. */
bool data_reap_children(struct data_context *d);
/* Empties a large log of the server, keeps its end in LOG.1, and returns the size. /var/log is left to the system. */
off_t data_server_limit_log(const struct data_context *d);
