/* Helpers for the text output of the command-line tool: colours that indicate a state, and columns. */
#pragma once

#include "api/view_text.h"

enum text_style { STYLE_NONE, STYLE_GOOD, STYLE_WARN, STYLE_BAD, STYLE_HEADING };

/* An output stream, and whether to use colours on it. */
struct styled_output {
        FILE *to;
        bool colour;
};

/* Returns the colour for a state name, such as "online" or "failed". An unknown state, such as one from a
 * newer havend, gets STYLE_NONE. */
enum text_style print_style_for_state(const char *state);
/* Returns "primary" for the JSON value "leads" and "replica" for "follows". Any other role or state is
 * returned unchanged. */
const char *print_role_label(const char *role);
/* Returns a suffix that describes a replica's mode, such as ", synchronous" or ", not synchronous". Returns
 * "" for the primary. */
const char *print_sync_mode_label(const struct view_replica *replica);
/* Prints `text` in the given colour, replacing any control characters. */
void print_styled(const struct styled_output *out, enum text_style tint, const char *text);
/* Like fprintf(), but replaces control characters, including those in `format`. */
void print_text(FILE *to, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Like print_text(), but prints `indent` spaces first, and ends the line. */
void print_line(FILE *to, int indent, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Ends a line with `separator` and `text`. Both are left out if `text` is empty. */
void print_line_end(FILE *to, const char *separator, const char *text);
void print_spaces(const struct styled_output *out, int n);
/* Prints `text` in a column of `width` characters, followed by two spaces. */
void print_cell(const struct styled_output *out, enum text_style tint, const char *text, int width);
/* Prints a heading on a line of its own. */
void print_heading(const struct styled_output *out, const char *text);
/* Returns the column width, increased if necessary so that `text` fits. */
int print_widen_column(int width, const char *text);
/* Writes to `text` a phrase such as "last heartbeat 40ms ago". `silent_us` is the time since that heartbeat;
 * if it is negative, the phrase is "no heartbeat received". Returns `text`. */
const char *print_format_last_heartbeat(int64_t silent_us, char *text, size_t size);
