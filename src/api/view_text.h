/* Prints status snapshots (views) and events as text for operators. Used by the command-line tool.
 *
 * These functions have no effect other than their output. Control characters in text from other sources are
 * replaced, so that the response of a checked server cannot manipulate the terminal. No line ends in spaces.
 * `colour` enables ANSI colours. */
#pragma once

#include "api/print.h"
#include "api/view.h"

#include <stdio.h>

/* Prints the overview of the cluster for 'haven status'. */
void view_print_status(const struct view *v, bool colour, FILE *to);
/* Also prints the leader, the timing and the other details that need no attention. */
void view_print_verbose_status(const struct view *v, bool colour, FILE *to);
/* Prints for each heartbeat link in which directions it works. */
void view_print_links(const struct view *v, bool colour, FILE *to);
/* Prints every health check of every group, with its state and the time in that state. */
void view_print_checks(const struct view *v, bool colour, FILE *to);
/* Prints one line for each difference between `old` and `now`. Returns the number of lines. */
int view_print_changes(const struct view *old, const struct view *now, FILE *to);
/* Prints an event on one line: local time, type, subject and message. */
void view_event_print(const struct view_event *e, bool colour, FILE *to);
/* Like view_event_print(), but adds the name of the recording node after the time, in a column of `width`
 * characters. */
void view_event_print_with_node(const struct view_event *e, const char *node, int width, bool colour,
                                FILE *to);
/* Returns an explanation, for the operator, of a reason why heartbeat packets were refused (`reason` in
 * struct view_rejected_packets). Returns NULL if the reason is self-explanatory. */
const char *view_packet_rejection_hint(const char *reason);

/* Buffer size for view_format_age(). */
#define AGE_TEXT_SIZE 32
/* Formats a duration, given in microseconds, as human-readable text. Returns `text`. */
const char *view_format_age(int64_t us, char text[static AGE_TEXT_SIZE]);

/* The values are the exit statuses of a Nagios plugin. */
enum view_health { HEALTH_OK, HEALTH_WARNING, HEALTH_CRITICAL, HEALTH_UNKNOWN };

/* Returns the overall health. A value of `health` that this release does not know yields HEALTH_UNKNOWN. */
enum view_health view_get_health(const struct view *v);
/* Prints a summary line, followed by all problems, including those that are too recent to be confirmed.
 * `now_us` is the current UTC time. */
void view_print_health(const struct view *v, int64_t now_us, bool colour, FILE *to);
