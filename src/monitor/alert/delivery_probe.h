/* Periodically checks that this node could deliver each configured alert, without delivering anything. Runs
 * in haven-core. Normally only the cluster leader delivers alerts, but every node runs these checks, because
 * any node can become the leader. */
#pragma once

#include "base/problem/problem.h"
#include "config/config.h"

#include <uv.h>

struct alert_probes;

/* Called when the periodic delivery test of an alert succeeds again after a failure. */
typedef void alert_recovered_fn(void *user, const char *alert);

/* Creates the probes that periodically test whether each alert could be delivered. `program` is the absolute
 * path of haven-alert. Returns NULL if out of memory. */
struct alert_probes *alert_probes_new(uv_loop_t *loop, const char *program, alert_recovered_fn *on_recovered,
                                      void *user);
/* Kills the running probes and frees `probes`. Afterwards the event loop must run once more, so that libuv
 * can close the timers of those probes. */
void alert_probes_free(struct alert_probes *probes);
/* Starts the delivery tests that are due, and raises a problem for each alert that this node could not
 * deliver. */
void alert_probes_report_problems(struct alert_probes *probes, const struct config *config,
                                  const struct problem_sink *to);
