/* Runs system tools, such as systemctl, for the commands that prepare a server. The tools are found in the standard
 * directories, and run in the C locale without a time limit. */
#pragma once

#include <jansson.h>

#define TOOL_ARGV(...) ((const char *[]){__VA_ARGS__, nullptr})

/* Runs the tool, and prints its output only if it fails. `more` is NULL, or an object whose keys are further arguments.
 * If that object is empty, the tool is not run. */
bool tool_run(const char *const *argv, const json_t *more);
#define TOOL_RUN(...) tool_run(TOOL_ARGV(__VA_ARGS__), nullptr)
/* Like tool_run(), but passes `input` as standard input. */
bool tool_run_with_input(const char *const *argv, const char *input);
/* Like tool_run(), but the tool writes to the terminal, and receives its signals. */
bool tool_run_visibly(const char *const *argv, const json_t *more);
/* Returns whether the tool succeeds, and prints nothing. */
bool tool_test(const char *const *argv);
#define TOOL_TEST(...) tool_test(TOOL_ARGV(__VA_ARGS__))
/* Returns the standard output, even after a failure. The caller frees the result. */
char *tool_read(const char *const *argv, const json_t *more);
#define TOOL_READ(...) tool_read(TOOL_ARGV(__VA_ARGS__), nullptr)
char *tool_read_with_input(const char *const *argv, const char *input);

/* A set is a JSON object whose keys are the members, in the order of their addition. */
void set_add(json_t *set, const char *member);
/* Adds the words of a text, which are separated by spaces or line breaks. */
void set_add_words(json_t *set, const char *text);
/* Prints "PREFIX A, B, C" and a newline, unless the set is empty. */
void set_print(const char *prefix, const json_t *set);
#define SET_FOREACH(set, member)                                                                             \
        for (const char *(member) = json_object_iter_key(json_object_iter((json_t *)(set))); (member);       \
             (member) = json_object_iter_key(                                                                \
                     json_object_iter_next((json_t *)(set), json_object_key_to_iter(member))))

/* Returns {PROPERTY: VALUE} for the comma-separated properties of a unit. */
json_t *tool_show_unit(const char *unit, const char *properties);

/* Asks a question at the terminal. Returns false if the answer is not yes, or if there is no terminal. */
bool tool_confirm(const char *question);
