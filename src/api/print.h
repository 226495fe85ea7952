/* print.h - what the pages of text have in common: colours that mean something, and columns. */
#pragma once

#include "api/view_text.h"

enum tint { TINT_NONE, TINT_GOOD, TINT_WARN, TINT_BAD, TINT_HEAD };

/* The output and how it wants to look. */
struct page {
        FILE *to;
        bool colour;
};

/* The tint of a state that a view can show; an unknown one, of a newer havend, has none. */
enum tint tint_of(const char *state);
/* "primary" for the JSON value "leads" and "replica" for "follows"; any other role or state is returned as it is. */
const char *role_text(const char *role);
/* ", synchronous" or ", not synchronous"; "" for the primary. */
const char *synchronous_text(const struct view_copy *c);
/* Control characters in `text` are replaced. */
void print_tinted(const struct page *p, enum tint tint, const char *text);
void print_blanks(const struct page *p, int n);
/* `text` in a column `width` wide, followed by two blanks. */
void print_cell(const struct page *p, enum tint tint, const char *text, int width);
/* A line. */
void print_head(const struct page *p, const char *text);
/* The width of a column that `text` is to stand in, too. */
int wider(int width, const char *text);
/* "last heard 40ms ago"; below 0: "never heard". Returns `text`. */
const char *heard_text(int64_t silent_us, char *text, size_t size);
