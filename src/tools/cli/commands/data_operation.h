/* Runs an operation of haven-data on any node, and prints its progress, for `haven database` and `haven volume`. A function
 * that returns false or NULL has already reported the failure. */
#pragma once

#include "api/view.h"
#include "tools/cli/cli.h"

struct cli_db_context {
        const struct arguments *arguments;
        const char *operation, *group;
        const char *sections; /* the types of resource that the command applies to, for messages */
        uint32_t until;       /* the target of `replay`, in Unix time */
        enum cli_status status;
        char last_printed[1024]; /* the last progress line, to avoid repeating it */
};

/* In this function and the next two, `node` is "" for a message about the whole group. */
__attribute__((format(printf, 3, 4))) void cli_db_report_progress(struct cli_db_context *run,
                                                                  const char *node, const char *format, ...);
__attribute__((format(printf, 3, 4))) void cli_db_report_done(struct cli_db_context *run, const char *node,
                                                              const char *format, ...);
/* Reports a failure, and sets `run->status`. Always returns false. */
__attribute__((format(printf, 3, 4))) bool cli_db_fail(struct cli_db_context *run, const char *node,
                                                       const char *format, ...);
void cli_db_poll_sleep(void);
/* Sends `request` to havend, and releases it. Returns the response as a new reference, even if havend has
 * refused the request. */
json_t *cli_db_request(struct cli_db_context *run, json_t *request);
/* Sends a command for the group: "stop", "start" or "move". */
bool cli_db_send_group_command(struct cli_db_context *run, const char *command, const char *node);
/* Asks havend to start an operation on the database server of `node`. Returns as soon as that node has
 * accepted the operation, without waiting for its end. The result is a new reference to a JSON description of
 * the server's state. `duration` may be NULL. */
json_t *cli_db_start_operation(struct cli_db_context *run, const char *node, const char *operation,
                               const char *duration);
/* Starts an operation such as "restart" on the database server of `node`, and prints its progress until it
 * has ended. */
bool cli_db_run_operation(struct cli_db_context *run, const char *node, const char *operation,
                          const char *duration);
bool cli_db_fetch_group_status(struct cli_db_context *run, struct view_group *ret_group);
/* Reports a usage error unless the arguments GROUP and NODE are valid names. */
enum cli_status cli_db_check_names(const struct command *command, const struct arguments *a);
