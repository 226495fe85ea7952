/* Declarations shared by the operations of `haven database`. A function that returns false or NULL has
 * already reported the failure. */
#pragma once

#include "config/config.h"
#include "tools/cli/cli.h"

struct cli_db_context {
        const struct arguments *arguments;
        const char *operation, *group;
        enum cli_status status;
        char last_printed[1024]; /* the last progress line, to avoid repeating it */
};

/* A database group, as described by the cluster status. */
struct database_group {
        char state[16], primary[NAME_SIZE], text[352], failed_on[256];
        bool has_synchronous_replica;
        size_t node_count;
        char node[NODES_MAX][NAME_SIZE];
};

/* These functions print a line of progress, or the final result. `node` is "" for a message about the whole
 * group. Defined in request.c. */
void cli_db_report_progress(struct cli_db_context *run, const char *node, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
void cli_db_report_done(struct cli_db_context *run, const char *node, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Reports a failure, and sets `run->status`. Always returns false. */
bool cli_db_fail(struct cli_db_context *run, const char *node, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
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

bool cli_db_fetch_group_status(struct cli_db_context *run, struct database_group *ret_group);
/* Waits until the group has started on a node other than `former`, which may be "". */
bool cli_db_wait_started(struct cli_db_context *run, const char *former, struct database_group *ret_group);
