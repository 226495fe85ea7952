/* A goal is a state of the cluster that `haven wait`, or a command with --wait, waits for. */
#pragma once

#include "api/view.h"
#include "tools/cli/cli.h"
#include "tools/cli/service_watch.h"

enum goal_type {
        GOAL_QUORUM,
        GOAL_HEALTHY,
        GOAL_GROUP_STARTED,
        GOAL_GROUP_STOPPED,
        GOAL_NODE_ONLINE,
        GOAL_NODE_STANDBY,
        GOAL_NODE_OFFLINE,
        GOAL_SERVICE, /* The groups in `watch` serve again. */
};

struct goal {
        enum goal_type type;
        const char *group;
        const char *node; /* the node concerned; with GOAL_GROUP_STARTED, NULL means that any node will do */
        /* True for a command given with --wait; false for `haven wait`. If true, haven also waits for the
         * group moves that the command causes, and gives up early if the goal cannot be reached without an
         * operator (GOAL_NEEDS_OPERATOR). */
        bool from_wait_option;
        bool forced; /* The operator accepts that the groups of a node in standby stop. */
        /* For GOAL_NODE_STANDBY, the groups that have been seen on the node, and so must move away. For
         * GOAL_SERVICE, the groups that must serve. */
        struct service_watch watch;
        bool needs_undo;   /* The last evaluation has found a watched group without service. */
        bool has_progress; /* The text of the last evaluation is worth showing during the wait. */
};

enum goal_state {
        GOAL_REACHED,
        GOAL_PENDING,
        /* The goal appears unreachable without an operator's help. This result can also occur briefly while
         * haven recovers from a failure. */
        GOAL_NEEDS_OPERATOR,
        GOAL_FAILED,  /* a group has failed on its new node, so the command should be undone */
        GOAL_INVALID, /* the group or node does not exist */
};

#define GOAL_TEXT_SIZE SERVICE_TEXT_SIZE

/* Parses --timeout, or applies its default. Returns CLI_OK, or the status of a usage error. */
enum cli_status goal_parse_timeout(const struct command *command, const struct arguments *a,
                                   span *ret_timeout);
/* Fetches the cluster status once, and checks whether it shows the awaited state `goal`. Returns GOAL_PENDING
 * if havend does not answer. */
enum goal_state goal_check_once(struct goal *goal, const char *socket, char text[static GOAL_TEXT_SIZE]);
/* Waits until the groups in `watch` serve again after a failed command. Prints the result. */
void goal_wait_for_return(const struct service_watch *watch, const char *socket);
/* Waits until the cluster is in the state that `goal` describes, and prints the reached state or an error.
 * Keeps waiting across restarts of havend. */
enum cli_status goal_wait(struct goal *goal, const char *socket, span timeout);
