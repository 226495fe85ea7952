/* view_health.h - the overall health of a cluster and its list of problems, as text. */
#pragma once

#include "api/print.h"

/* The values are the exit statuses of a Nagios plugin. */
enum view_health { HEALTH_OK, HEALTH_WARNING, HEALTH_CRITICAL, HEALTH_UNKNOWN };

/* A value of `health` that this release does not know is HEALTH_UNKNOWN. */
enum view_health view_health_of(const struct view *v);
/* A summary line, followed by all problems, including the unconfirmed ones. `now_us` is UTC. */
void view_print_health(const struct view *v, int64_t now_us, bool colour, FILE *to);
/* The confirmed problems under a heading, and an empty line. Prints nothing if there are none. */
void print_problems(const struct page *p, const struct view *v);
