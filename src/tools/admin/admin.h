/* Declarations that all parts of haven-admin share. haven-admin runs the commands that involve files on all
 * nodes: `haven apply`, `haven rotate-key` and `haven report`. The program has three modes:
 *
 *     command   Started by haven(8). Acts as the coordinator: it connects to each online
 *               node, including its own, and sends requests.
 *     serve     Started by haven-core for each accepted connection. Answers the requests
 *               of one coordinator.
 *     sync      Started by haven-core. Installs the newest configuration version, and
 *               passes it on to the other nodes.
 *
 * Every call may block. A function with a `why` parameter returns false or NULL on failure, and writes the
 * reason there. Functions that return JSON return a new reference unless they say otherwise. docs/apply.md
 * describes the protocol. */
#pragma once

#include "config/config.h"
#include "state/options.h"

#include <jansson.h>

#define WHY_SIZE 4096

/* Formats the reason for a failure, and returns false. */
bool admin_fail(char why[static WHY_SIZE], const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Convert text in any encoding to a base64 JSON string, and back. The caller frees the decoded text, which is
 * "" if `value` is invalid. */
json_t *encoded_text(const char *text);
char *decoded_text(const json_t *value);
/* Returns a JSON string for display. Each line is cleaned by text_clean(), and the line feeds between lines
 * are kept. */
json_t *display_text(const char *text);

/* Sends `request` to the local havend, and consumes the reference. Returns the response. Fails if havend
 * refuses the request. */
json_t *havend_ask(const char *run_dir, json_t *request, char why[static WHY_SIZE]);
/* Sends the request "admin" with the given operation to the local havend. */
bool havend_admin(const char *run_dir, const char *operation, char why[static WHY_SIZE]);
/* Loads the configuration that is in effect on this node. The caller frees the result with config_free(). */
struct config *havend_config(const char *run_dir, char why[static WHY_SIZE]);

/* Runs a program for at most a minute. Returns its standard output and standard error in one string, which
 * the caller frees. */
char *program_output(char *const *argv, bool *ret_success);
/* Like program_output(), but runs haven(8), connected to the local havend. `words` is the NULL-terminated
 * list of arguments. */
char *haven_output(const char *run_dir, const char *const *words, bool *ret_success);

/* Entry points of the modes "serve" and "sync". Each returns the exit status. */
int serve_main(const struct options *o);
int sync_main(const struct options *o);
/* Entry points of the commands. `a` is a JSON object with the command's arguments, which tools/cli/commands/admin.c
 * builds from the command line. */
bool apply_main(const char *run_dir, const json_t *a, char why[static WHY_SIZE]);
bool confirm_main(const char *run_dir, const json_t *a, char why[static WHY_SIZE]);
bool history_main(const char *run_dir, const json_t *a, char why[static WHY_SIZE]);
bool rotate_main(const char *run_dir, const json_t *a, char why[static WHY_SIZE]);
bool report_main(const char *run_dir, const json_t *a, char why[static WHY_SIZE]);

/* Prints the result of a command for --json. */
void print_json(const json_t *result);
