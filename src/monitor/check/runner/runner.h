/* The scheduler of haven-checker, which runs each check independently of the others.
 *
 * First probes are spread over the first second, and later ones over the whole interval. If a probe is still
 * running when the next one is due, the next one is skipped. The runner communicates with haven-core over
 * `fd` (protocol.h). While haven-core is not reading, each check keeps only its latest report. */
#pragma once

#include "monitor/check/probe.h"

struct runner;

/* Creates the runner, which stops the event loop when haven-core closes the socket. `object_dir` contains the
 * shared objects of the check types. Returns 0 or a negative errno. */
int runner_new(const struct probe_context *context, int fd, const char *object_dir,
               struct runner **ret_runner);
/* Aborts all probes and frees the runner. Afterwards the event loop must run once more, so that libuv can
 * close the handles. */
void runner_free(struct runner *r);
