/* The generic JSON object that --json prints for a `haven` command that has no JSON format of its own.
 *
 * Between result_begin() and result_end(), the output of the command is captured and the result is "open". At
 * any other time, the functions that add to the result do nothing. */
#pragma once

#include "tools/cli/cli.h"

/* Starts capturing stdout and stderr. On failure, prints an error and returns false. */
bool result_begin(void);
/* Ends the capture, and prints the object. Returns `status`. */
enum cli_status result_end(enum cli_status status);
bool result_is_open(void);

/* Adds a member to the object. Consumes `value`. */
void result_set(const char *key, json_t *value);
/* Records that the command has changed something, or may have. */
void result_changed(void);
/* Calls result_changed() if `status` is CLI_DONE. Returns `status`. */
enum cli_status result_changed_if_done(enum cli_status status);
/* Stops capturing in a child process that is about to run a user's program. Both stdout and stderr are
 * redirected to the original stderr, so that the program's output does not mix with the JSON result. */
void result_leave(void);
/* Prints `object` at once as a line of JSON on the real stdout, ahead of the final result. Consumes
 * `object`. */
void result_progress(json_t *object);
/* Writes a prompt to `usual`. While output is being captured, writes it to the real standard error
 * instead. */
void result_prompt(FILE *usual, const char *format, ...) __attribute__((format(printf, 2, 3)));
