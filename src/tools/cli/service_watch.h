/* The last step of every planned operation: decides from the cluster status whether the groups that served
 * before the operation serve again. Used by `haven standby`, `haven move` and `haven apply`. Performs no I/O. */
#pragma once

#include "api/view.h"

#define SERVICE_TEXT_SIZE 512

/* A group as it was before the operation. */
struct watched_group {
        char name[NAME_SIZE];
        char failed_on[256];
        bool had_failing_check;
        bool must_pass_checks;
        bool may_fail_over; /* A failure counts only if no further node is eligible. */
};

struct service_watch {
        bool is_returning; /* The operation has been undone, so its failures no longer count. */
        size_t count;
        struct watched_group group[GROUPS_MAX];
};

/* A higher value is worse. */
enum service_state {
        SERVICE_VERIFIED, /* Every group has started, and its checks have passed if they did before. */
        SERVICE_PENDING,
        SERVICE_STALLED, /* A group is neither running nor starting. This can also be true for a moment. */
        SERVICE_FAILED,
};

/* Adds the group, unless it is already watched. */
void service_watch_add(struct service_watch *w, const struct view_group *g, bool may_fail_over);
/* Returns NULL if the group is not watched. */
const struct watched_group *service_watch_find(const struct service_watch *w, const char *name);
/* Returns the worst state of the watched groups, and describes the group that is in this state. Ignores groups
 * that an operator has stopped or removed. */
enum service_state service_watch_evaluate(const struct service_watch *w, const struct view *v,
                                          char text[static SERVICE_TEXT_SIZE]);
bool service_node_is_eligible(const struct view_group *g, const char *node);
