/* A goal is a state of the cluster that a command waits for. `haven wait` and all planned operations use the loop
 * in goal_wait(), which prints nothing. */
#pragma once

#include "api/view.h"
#include "base/instant.h"
#include "tools/cli/service_watch.h"

enum goal_type {
        GOAL_QUORUM,
        GOAL_HEALTHY,
        GOAL_GROUP_STARTED,
        GOAL_GROUP_STOPPED,
        GOAL_GROUP_MOVED, /* The group has started on `node`, or else away from `former`, and `watch` serves. */
        GOAL_NODE_ONLINE,
        GOAL_NODE_STANDBY,
        GOAL_NODE_OFFLINE,
        GOAL_SERVICE, /* The groups in `watch` serve again. */
};

enum goal_state {
        GOAL_REACHED,
        GOAL_PENDING,
        /* The goal appears unreachable without an operator's help. This result can also occur briefly while
         * haven recovers from a failure. */
        GOAL_NEEDS_OPERATOR,
        GOAL_FAILED,      /* a group has failed on its new node, so the command should be undone */
        GOAL_INVALID,     /* the group or node does not exist */
        GOAL_NO_RESPONSE, /* see goal.needs_daemon */
};

#define GOAL_TEXT_SIZE SERVICE_TEXT_SIZE

struct goal {
        enum goal_type type;
        const char *group;
        const char *node; /* the node concerned; with GOAL_GROUP_STARTED, NULL means that any node will do */
        char former[NAME_SIZE]; /* the node that ran the group before its move, or "" */
        bool from_wait_option;  /* Also wait for the group moves that the command causes. */
        bool forced;            /* The operator accepts that the groups of a node in standby stop. */
        /* For GOAL_NODE_STANDBY, the groups that have been seen on the node, and so must move away. Otherwise,
         * the groups that must serve. */
        struct service_watch watch;

        span settle;   /* how long GOAL_REACHED must last */
        span patience; /* how long GOAL_NEEDS_OPERATOR must last to end the wait; with zero, it never does */
        bool needs_daemon; /* The wait ends if havend sends no status for a few seconds. */
        bool polls; /* Fetch the status every 50 ms, because havend announces only some changes at once. */
        /* Optional. `evaluate` replaces the rules for `type`. `on_progress` is called after each evaluation. */
        enum goal_state (*evaluate)(struct goal *goal, const struct view *v);
        void (*on_progress)(struct goal *goal, const struct view *v, enum goal_state state);
        void *user;

        /* The results of the evaluations. */
        char text[GOAL_TEXT_SIZE]; /* the reached state, or what is still missing */
        bool needs_undo;           /* The last evaluation has found a watched group without service. */
        bool has_progress;         /* `text` is worth showing during the wait. */
        bool was_assigned;         /* The group has been assigned to the target of its move at some point. */
        bool was_connected;        /* havend was connected at the end of the wait. */
};

/* Records where the group runs before its move. If it is started, it must serve again afterwards. */
void goal_record_former_node(struct goal *goal, const struct view_group *g);
/* Checks whether the cluster status `v` shows the awaited state. */
enum goal_state goal_evaluate(struct goal *goal, const struct view *v);
/* Evaluates status updates until the goal is reached or cannot be reached. Returns GOAL_PENDING on a timeout.
 * Keeps waiting across restarts of havend. Even with a very short timeout, waits for the first status if havend is
 * running. */
enum goal_state goal_wait(struct goal *goal, const char *socket, span timeout);
