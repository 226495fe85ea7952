/* Periodically checks that this node could deliver each configured alert, without delivering anything. Runs
 * in haven-core. Normally only the cluster leader delivers alerts, but every node runs these checks, because
 * any node can become the leader. */
#pragma once

#include "base/problem/problem.h"
#include "config/config.h"

#include <uv.h>

struct alert_probes;

/* Called when the check of an alert passes after it has failed. */
typedef void alert_recovered_fn(void *user, const char *alert);

/* Creates the set of probes. `program` is the absolute path of haven-alert. Returns NULL if out of memory. */
struct alert_probes *alert_probes_new(uv_loop_t *loop, const char *program, alert_recovered_fn *on_recovered,
                                      void *user);
/* Kills the running probes and frees `probes`. Afterwards the event loop must run once more, so that libuv
 * can close the timers of those probes. */
void alert_probes_free(struct alert_probes *probes);
/* Starts the probes that are due, and raises the problems of this node's alerts. */
void alert_probes_report_problems(struct alert_probes *probes, const struct config *config,
                                  const struct problem_sink *to);
