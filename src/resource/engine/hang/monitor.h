/* Watches the sockets of the resources' programs and containers on this node in a thread, with or without a health check. */
#pragma once

#include "resource/engine/resource_ops.h"

/* Raises the problems that the last round has found. The first call that finds a running program starts the monitor. */
void socket_monitor_report_problems(struct resource_context *context, const struct problem_sink *to);
/* `m` may be NULL. */
void socket_monitor_free(struct socket_monitor *m);
