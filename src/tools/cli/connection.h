/* Connects `haven` to havend's control socket, and turns failures into messages and exit statuses. */
#pragma once

#include "tools/cli/cli.h"
#include "state/connection.h"

/* Connects to havend, and returns CLI_DONE. On failure, returns the exit status and, unless `quiet` is set,
 * prints the reason on stderr. */
enum cli_status connection_open(struct connection *c, const char *socket, bool quiet);

/* Reconnects after havend has closed the connection, waiting a few seconds for a new haven-core. Intended for
 * commands that follow a stream of updates. On failure, prints a message on stderr and returns
 * CLI_NO_DAEMON. */
enum cli_status connection_again(struct connection *c, const char *socket);

/* Prints on stderr why havend has refused a request. Returns CLI_NOT_DONE. */
enum cli_status say_refused(const json_t *answer);
/* Explains an error of connection_fill() on stderr, and returns the exit status. */
enum cli_status say_lost(int error, int patience_s);

/* Connects, sends one request, and stores the response in *ret_answer as a new reference. Consumes `request`.
 * `patience_s` is the timeout in seconds. On failure, prints the reason on stderr and returns the exit
 * status, which is CLI_NOT_DONE if havend refuses the request.
 *
 * Callers may pass the result of json_pack() unchecked. It is NULL only if an argument is not valid UTF-8, so
 * a NULL request is reported as that error. */
enum cli_status ask(const char *socket, json_t *request, int patience_s, json_t **ret_answer);

/* Sends a command without arguments, and returns the response as a new reference. Returns NULL, without a
 * message, if there is no response. */
json_t *ask_quietly(const char *socket, const char *command);

/* release_differs() returns true if the havend that sent `answer` is of another release than this program. It
 * then writes a message to `text` that names both releases and says what to do. */
#define RELEASE_TEXT 200
bool release_differs(const json_t *answer, char text[static RELEASE_TEXT]);

#define PATIENCE_QUIET_S 1   /* timeout for shell completion, during which the user is waiting */
#define PATIENCE_LOOK_S  5   /* timeout for queries, which havend answers from memory */
#define PATIENCE_ORDER_S 600 /* timeout for commands; services may take minutes to stop */
