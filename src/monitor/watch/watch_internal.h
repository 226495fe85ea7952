/* Internal data structures of the watch module. */
#pragma once

#include "monitor/watch/watch.h"

struct watches {
        const struct config *config;
        bool here[WATCHES_MAX];
        size_t first[WATCHES_MAX]; /* Index in `watched` of each watch's first service. */
        size_t count;
        struct watched *watched;
        size_t mark_count;
        struct watch_mark mark[MARKS_MAX];
        /* For each service, whether a failing dependency blocks it. This is a cache that is valid during one
         * call of watches_step(). The values are NOT_ASKED, ASKING, CLEAR and BLOCKED (watch_notify.c). */
        uint8_t blocked[WATCHES_MAX][SERVICES_MAX];
};

/* Returns true if the alert applies to the service. */
bool alert_wants(const struct watches *w, const struct config_alert *a, const struct watched *t);
/* Sets the count of earlier consecutive failures of all checks to `failures`. */
void rows_continue(struct watched *t, int failures);

/* Returns the index in `watched` of a service on a host. Entries are ordered by watch, then service, then
 * host. */
size_t watched_at(const struct watches *w, int watch, int service, int host);
