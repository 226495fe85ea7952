/* Reports the outcome of a wait (goal.h) with the messages and exit statuses of `haven`. */
#pragma once

#include "tools/cli/cli.h"
#include "tools/cli/goal.h"

/* How long a command's goal must appear unreachable before the wait fails. A group can look stuck for a moment
 * after a failure, before haven recovers it. */
#define CLI_GOAL_PATIENCE span_s(2)

/* Parses --timeout, or applies its default. Returns CLI_OK, or the status of a usage error. */
enum cli_status cli_parse_timeout(const struct command *command, const struct arguments *a,
                                  span *ret_timeout);
/* Fetches the cluster status once, and evaluates it. Returns GOAL_PENDING if havend does not answer. */
enum goal_state cli_check_goal(struct goal *goal, const char *socket);
/* Fetches the cluster status for goal_record_former_node(). */
enum cli_status cli_record_group_before_move(const char *socket, struct goal *goal);
/* Calls goal_wait(), and prints the reached state or an error. */
enum cli_status cli_wait_for_goal(struct goal *goal, const char *socket, span timeout);
/* Waits until the groups in `watch` serve again after a failed command. Prints the result. */
void cli_wait_for_return(const struct service_watch *watch, const char *socket);
/* Explains the result GOAL_NO_RESPONSE. */
enum cli_status cli_report_no_response(const char *socket);
