/* The generic JSON object that --json prints for a `haven` command that has no JSON format of its own.
 *
 * Between cli_result_begin() and cli_result_end(), the output of the command is captured and the result is
 * "open". At any other time, the functions that add to the result do nothing. */
#pragma once

#include "tools/cli/cli.h"

/* Starts capturing stdout and stderr. On failure, prints an error and returns false. */
bool cli_result_begin(void);
/* Stops capturing stdout and stderr, and prints the command's --json result object. Returns `status`. */
enum cli_status cli_result_end(enum cli_status status);
bool cli_result_is_capturing(void);

/* Adds a member to the command's --json result object. Takes over the reference to `value`. */
void cli_result_set(const char *key, json_t *value);
/* Sets "changed" in the --json result, which means that the command has, or may have, modified something. */
void cli_result_mark_changed(void);
/* Calls cli_result_mark_changed() if `status` is CLI_OK. Returns `status`. */
enum cli_status cli_result_mark_changed_if_ok(enum cli_status status);
/* Stops capturing in a child process that is about to run a user's program. Both stdout and stderr are
 * redirected to the original stderr, so that the program's output does not mix with the JSON result. */
void cli_result_end_child_capture(void);
/* Prints `object` at once as a line of JSON on the real stdout, ahead of the final result. Consumes
 * `object`. */
void cli_result_print_progress(json_t *object);
/* Writes a prompt to the stream `usual`. While output is being captured for --json, writes to the original
 * stderr instead, so that the user sees the prompt. */
void cli_print_prompt(FILE *usual, const char *format, ...) __attribute__((format(printf, 2, 3)));
