/* Prints the overall health of a cluster and its list of problems as text, for the command-line tool. */
#pragma once

#include "api/print.h"

/* The values are the exit statuses of a Nagios plugin. */
enum view_health { HEALTH_OK, HEALTH_WARNING, HEALTH_CRITICAL, HEALTH_UNKNOWN };

/* Returns the overall health. A value of `health` that this release does not know yields HEALTH_UNKNOWN. */
enum view_health view_get_health(const struct view *v);
/* Prints a summary line, followed by all problems, including those that are too recent to be confirmed.
 * `now_us` is the current UTC time. */
void view_print_health(const struct view *v, int64_t now_us, bool colour, FILE *to);
/* Prints a heading, the confirmed problems and an empty line. Prints nothing if there are no confirmed
 * problems. */
void view_print_problems(const struct styled_output *out, const struct view *v);
