/* Connects `haven` to havend's control socket, and turns failures into messages and exit statuses. */
#pragma once

#include "state/connection.h"
#include "tools/cli/cli.h"

/* Connects to havend, and returns CLI_OK. On failure, returns the exit status and, unless `quiet` is set,
 * prints the reason on stderr. */
enum cli_status cli_connection_open(struct control_connection *c, const char *socket, bool quiet);

/* Reconnects after havend has closed the connection, waiting a few seconds for haven-core to restart.
 * Intended for commands that follow a stream of updates. On failure, prints a message on stderr and returns
 * CLI_NO_DAEMON. */
enum cli_status cli_connection_reconnect(struct control_connection *c, const char *socket);
/* Returns true if `error` shows that the request was never read, and a new connection is open. The socket of a
 * crashed haven-core accepts connections until its newest child has executed its program. */
bool cli_connection_reopen_if_unread(struct control_connection *c, const char *path, int error);

/* Prints on stderr why havend has refused a request. Returns CLI_FAILED. */
enum cli_status cli_report_refusal(const json_t *answer);
/* Explains an error of connection_read_into_buffer() on stderr, and returns the exit status. */
enum cli_status cli_report_connection_error(int error, int timeout_s);

/* Connects, sends one request, and stores the response in *ret_answer as a new reference. Releases the
 * caller's reference to `request`. `timeout_s` is the timeout in seconds. On failure, prints the reason on
 * stderr and returns the exit status, which is CLI_FAILED if havend refuses the request.
 *
 * Callers may pass the result of json_pack() unchecked. It is NULL only if an argument is not valid UTF-8, so
 * a NULL request is reported as that error. */
enum cli_status cli_request(const char *socket, json_t *request, int timeout_s, json_t **ret_answer);

/* Like cli_request(), but leaves a refusal to the caller. */
enum cli_status cli_exchange(const char *socket, json_t *request, int timeout_s, json_t **ret_answer);
/* Calls cli_request() for a query without arguments, such as "status". */
enum cli_status cli_query(const char *socket, const char *name, json_t **ret_answer);
/* Calls cli_request() for a command whose response is not needed. */
enum cli_status cli_command(const char *socket, json_t *request);
/* Decodes the status in a response. The caller frees the result. On failure, prints the reason and returns NULL. */
struct view *cli_decode_status(const json_t *answer);

/* Sends a command without arguments, and returns the response as a new reference. Returns NULL, without a
 * message, if there is no response. */
json_t *cli_request_quietly(const char *socket, const char *command);
/* Like cli_request_quietly(), for any request that has one member. */
json_t *cli_send_quietly(const char *socket, const char *key, const char *value, int timeout_s);

/* Adds the member "force" to `request` if --force was given. Returns `request`, which may be NULL. */
json_t *cli_add_force(const struct arguments *a, json_t *request);

/* cli_daemon_version_differs() returns true if the havend that sent `answer` is of another release than this
 * program. It then writes a message to `text` that names both releases and says what to do. */
#define VERSION_MESSAGE_SIZE 200
bool cli_daemon_version_differs(const json_t *answer, char text[static VERSION_MESSAGE_SIZE]);

#define CLI_QUIET_REQUEST_TIMEOUT_S 1   /* timeout for shell completion, during which the user is waiting */
#define CLI_QUERY_TIMEOUT_S         5   /* timeout for queries, which havend answers from memory */
#define CLI_COMMAND_TIMEOUT_S       600 /* timeout for commands; services may take minutes to stop */
