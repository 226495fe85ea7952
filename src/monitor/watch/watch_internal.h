/* Internal data structures of the watch module. */
#pragma once

#include "monitor/watch/watch.h"

struct watches {
        const struct config *config;
        bool runs_locally[WATCHES_MAX];
        size_t first_target[WATCHES_MAX]; /* Index in `targets` of each watch's first service. */
        size_t count;
        struct watch_target *targets;
        size_t suppression_count;
        struct watch_suppression suppressions[SUPPRESSIONS_MAX];
        /* For each service, whether a failing dependency blocks it. This is a cache that is valid during one
         * call of watches_send_due_notifications(). The values are DEPENDENCY_UNEVALUATED,
         * DEPENDENCY_EVALUATING, DEPENDENCY_OK and DEPENDENCY_FAILING (watch_notify.c). */
        uint8_t blocked[WATCHES_MAX][SERVICES_MAX];
};

/* Returns true if the alert applies to the service. */
bool watch_alert_applies_to(const struct watches *w, const struct config_alert *a,
                            const struct watch_target *t);
/* Returns true if the service is not failing, has not changed recently, and no alert awaits its recovery. */
bool watch_target_is_settled(const struct watch_target *t);
/* Makes every check of the service continue counting from `failures` consecutive failures that were seen
 * earlier, for example on another node. */
void watch_inherit_failure_streak(struct watch_target *t, int failures);

/* Returns the index in `targets` of a service on a host. Entries are ordered by watch, then service, then
 * host. */
size_t watch_target_index(const struct watches *w, int watch, int service, int host);
