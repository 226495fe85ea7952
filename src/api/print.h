/* Helpers for the text output of the command-line tool: colours that indicate a state, and columns. */
#pragma once

#include "api/view_text.h"

enum tint { TINT_NONE, TINT_GOOD, TINT_WARN, TINT_BAD, TINT_HEAD };

/* An output stream, and whether to use colours on it. */
struct page {
        FILE *to;
        bool colour;
};

/* Returns the colour for a state in a view. An unknown state, such as one from a newer havend, gets
 * TINT_NONE. */
enum tint tint_of(const char *state);
/* Returns "primary" for the JSON value "leads" and "replica" for "follows". Any other role or state is
 * returned unchanged. */
const char *role_text(const char *role);
/* Returns a suffix that describes a replica's mode, such as ", synchronous" or ", not synchronous". Returns
 * "" for the primary. */
const char *synchronous_text(const struct view_copy *c);
/* Prints `text` in the given colour, replacing any control characters. */
void print_tinted(const struct page *p, enum tint tint, const char *text);
void print_blanks(const struct page *p, int n);
/* Prints `text` in a column of `width` characters, followed by two spaces. */
void print_cell(const struct page *p, enum tint tint, const char *text, int width);
/* Prints a heading on a line of its own. */
void print_head(const struct page *p, const char *text);
/* Returns the column width, increased if necessary so that `text` fits. */
int wider(int width, const char *text);
/* Writes to `text` a phrase such as "last heartbeat 40ms ago". `silent_us` is the time since that heartbeat;
 * if it is negative, the phrase is "no heartbeat received". Returns `text`. */
const char *heard_text(int64_t silent_us, char *text, size_t size);
