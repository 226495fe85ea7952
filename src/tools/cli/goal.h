/* A goal is a state of the cluster that `haven wait`, or a command with --wait, waits for. */
#pragma once

#include "api/view.h"
#include "tools/cli/cli.h"

enum goal_type {
        GOAL_QUORUM,
        GOAL_HEALTHY,
        GOAL_GROUP_STARTED,
        GOAL_GROUP_STOPPED,
        GOAL_NODE_ONLINE,
        GOAL_NODE_STANDBY,
        GOAL_NODE_OFFLINE,
};

struct goal {
        enum goal_type type;
        const char *group;
        const char *node; /* the node concerned; with GOAL_GROUP_STARTED, NULL means that any node will do */
        /* True for a command given with --wait; false for `haven wait`. If true, haven also waits for the
         * group moves that the command causes, and gives up early if the goal cannot be reached without an
         * operator (GOAL_NEEDS_OPERATOR). */
        bool from_wait_option;
        size_t groups_to_move_count;
        /* for GOAL_NODE_STANDBY: the groups that have been seen on the node, and so must move away */
        char groups_to_move[GROUPS_MAX][NAME_SIZE];
};

enum goal_state {
        GOAL_REACHED,
        GOAL_PENDING,
        /* The goal appears unreachable without an operator's help. This result can also occur briefly while
         * haven recovers from a failure. */
        GOAL_NEEDS_OPERATOR,
        GOAL_INVALID, /* the group or node does not exist */
};

#define GOAL_TEXT_SIZE 512

/* --- goal.c --- */

/* Checks whether the cluster status `v` shows the awaited state `goal`. Writes to `text` a description of the
 * reached state, or of what is still missing. */
enum goal_state goal_evaluate(struct goal *goal, const struct view *v, char text[static GOAL_TEXT_SIZE]);

/* --- goal_wait.c --- */

/* Parses --timeout, or applies its default. Returns CLI_OK, or the status of a usage error. */
enum cli_status goal_parse_timeout(const struct command *command, const struct arguments *a,
                                   span *ret_timeout);
/* Fetches the cluster status once, and checks whether it shows the awaited state `goal`. Returns GOAL_PENDING
 * if havend does not answer. */
enum goal_state goal_check_once(struct goal *goal, const char *socket, char text[static GOAL_TEXT_SIZE]);
/* Waits until the cluster is in the state that `goal` describes, and prints the reached state or an error.
 * Keeps waiting across restarts of havend. */
enum cli_status goal_wait(struct goal *goal, const char *socket, span timeout);
