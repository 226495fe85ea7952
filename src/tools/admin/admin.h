/* Declarations that all parts of haven-admin share. haven-admin runs the commands that involve files on all
 * nodes: `haven apply`, `haven edit`, `haven copy`, `haven rotate-key` and `haven report`. The program has three modes:
 *
 *     command   Started by haven(8). Acts as the coordinator: it connects to each online
 *               node, including its own, and sends requests.
 *     serve     Started by haven-core for each accepted connection. Answers the requests
 *               of one coordinator.
 *     sync      Started by haven-core. Installs the newest configuration version, and
 *               passes it on to the other nodes.
 *
 * Every call may block. A function with a `why` parameter returns false or NULL on failure, and writes the
 * reason there. Functions that return JSON return a new reference unless they say otherwise.
 * docs/internals/apply.md describes the protocol. */
#pragma once

#include "config/config.h"
#include "state/options.h"

#include <jansson.h>

#define ADMIN_ERROR_SIZE 4096

/* Formats the reason for a failure, and returns false. */
bool admin_fail(char why[static ADMIN_ERROR_SIZE], const char *format, ...)
        __attribute__((format(printf, 2, 3)));

/* Convert text in any encoding to a base64 JSON string, and back. The caller frees the decoded text, which is
 * "" if `value` is invalid. */
json_t *admin_encode_base64(const char *text);
char *admin_decode_base64(const json_t *value);
/* Returns a JSON string for display. Each line is cleaned by text_sanitize(), and the line feeds between
 * lines are kept. */
json_t *admin_sanitize_text(const char *text);

/* Sends `request` to the local havend, and releases the caller's reference to it. Returns the response. Fails
 * if havend refuses the request. */
json_t *admin_daemon_request(const char *run_dir, json_t *request, char why[static ADMIN_ERROR_SIZE]);
/* Sends the request "admin" with the given operation to the local havend. */
bool admin_request_daemon_operation(const char *run_dir, const char *operation,
                                    char why[static ADMIN_ERROR_SIZE]);
/* Loads the configuration that is in effect on this node. The caller frees the result with config_free(). */
struct config *admin_load_running_config(const char *run_dir, char why[static ADMIN_ERROR_SIZE]);

/* Runs a program for at most a minute. Returns its standard output and standard error in one string, which
 * the caller frees. */
char *admin_run_program(char *const *argv, bool *ret_success);
/* Like admin_run_program(), but runs haven(8), connected to the local havend. `words` is the NULL-terminated
 * list of arguments. */
char *admin_run_haven_cli(const char *run_dir, const char *const *words, bool *ret_success);

/* Entry points of the modes "serve" and "sync". Each returns the exit status. */
int admin_serve_main(const struct daemon_options *o);
int admin_sync_main(const struct daemon_options *o);
/* Entry points of the commands. `a` is a JSON object with the command's arguments, which
 * tools/cli/commands/admin.c builds from the command line. */
bool admin_apply_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE]);
bool admin_edit_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE]);
bool admin_confirm_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE]);
bool admin_history_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE]);
bool admin_copy_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE]);
bool admin_rotate_key_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE]);
bool admin_report_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE]);
bool admin_teardown_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE]);

/* Stores the plan of another node's `haven teardown`, and starts that command on this node. */
bool admin_leave_cluster(const json_t *plan, char why[static ADMIN_ERROR_SIZE]);

/* Prints each line of `why` on stderr. */
void admin_print_error(const char *why);
/* Prints the result of a command for --json. */
void admin_print_json(const json_t *result);

/* Replaces the key file with `keys`, an array of {"number": N, "secret": HEX}, and reloads havend. If the
 * reload fails, the previous file is restored. */
bool admin_install_keys(const char *run_dir, const json_t *keys, char why[static ADMIN_ERROR_SIZE]);

/* Collects this node's configuration, status and logs for `haven report`. Returns {"files": {NAME: TEXT,
 * ...}}, where TEXT is encoded in base64 and has its secrets masked. */
json_t *admin_collect_report_files(const char *run_dir, char why[static ADMIN_ERROR_SIZE]);
