/* A syntax tree for other products' configuration files. Each node (directive) is a line that begins with a
 * keyword, and can contain a block of further directives.
 *
 * Lookup functions such as directive_lookup() mark a directive as used. At the end, directive_report_unused()
 * reports the unused directives as not imported, so that nothing is dropped silently. */
#pragma once

#include "tools/import/import.h"

struct directive {
        struct input_location location;
        size_t count;
        const char **word; /* word[0] is the keyword */
        const char *comment, *inline_comment;
        bool is_block, used;
        struct directive *parent, *first, *last, *next;
};

struct directive *directive_new(struct import *im, struct directive *in, struct input_location at,
                                size_t count, const char **word);
/* Returns the first directive with this keyword in the block `in`, and marks it as used, so that it is not
 * reported as "not imported". Returns NULL if there is none or `in` is NULL. */
struct directive *directive_lookup(struct directive *in, const char *keyword);
/* Like directive_lookup(), but does not mark the directive. */
const struct directive *directive_peek(const struct directive *in, const char *keyword);
/* Like directive_lookup(), but returns the next directive in the block of `d` that has the same keyword. */
struct directive *directive_lookup_next(const struct directive *d);
/* Returns the words after the keyword, separated by spaces, or "" if there are none. */
const char *directive_join_args(struct import *im, const struct directive *d);
/* Returns word number `i`, or "" if there is no such word. */
const char *directive_word(const struct directive *d, size_t i);
/* Returns true if the block `in` has a line with `keyword` whose value is not "no", "off" or "false". Marks
 * that line as used, so that it is not reported as "not imported". */
bool directive_is_enabled(struct directive *in, const char *keyword);
/* Marks the directive and everything in its block as used, so that they are not reported as "not
 * imported". */
void directive_mark_all_used(struct directive *d);

/* Appends a comment line of the imported file to `waiting`, which collects the comments for the next
 * directive. `text` excludes the comment character, and is read up to the first newline. A line that might
 * contain a secret is dropped. */
void directive_collect_comment(struct arena_string *waiting, const char *text);
/* Returns the collected comment lines, or NULL if there are none, and clears the collection. */
const char *directive_take_comments(struct arena_string *waiting);

/* The reason why a keyword is not imported. An array of reasons ends with a NULL keyword. */
struct skip_reason {
        const char *keyword;
        const char *explanation; /* NULL if the keyword is not needed with haven */
};
/* Reports as "not imported" each input line below `root` that the importer has not used. `reasons` supplies
 * explanations for known keywords. */
void directive_report_unused(struct import *im, struct directive *root, const struct skip_reason *reasons);
