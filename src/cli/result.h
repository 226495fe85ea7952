/* result.h - the JSON object that --json prints for a command that has no JSON format of its own.
 *
 * Between result_begin() and result_end(), the output of the command is collected. At any other time, the other functions
 * do nothing. */
#pragma once

#include "cli/cli.h"

/* False after an error message. */
bool result_begin(void);
/* Prints the object. Returns `status`. */
enum cli_status result_end(enum cli_status status);
bool result_is_open(void);

/* Adds a member. Takes over the reference. */
void result_set(const char *key, json_t *value);
/* The command has changed something, or may have. */
void result_changed(void);
/* Calls result_changed() if `status` is CLI_DONE. Returns `status`. */
enum cli_status result_changed_if_done(enum cli_status status);
/* In a child process: sends both output streams, uncollected, to the original standard error. */
void result_leave(void);
/* Prints an intermediate object at once. Takes over the reference. */
void result_progress(json_t *object);
/* Writes a question to `usual`, or past the collected output to standard error. */
void result_prompt(FILE *usual, const char *format, ...) __attribute__((format(printf, 2, 3)));
