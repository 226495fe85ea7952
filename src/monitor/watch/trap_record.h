/* The last trap that a check of a monitored service has received. haven-core stores it in the replicated
 * alert state, so that the next node that runs the watch, or a restarted haven-checker, need not wait for
 * another trap. These functions have no side effects. */
#pragma once

#include "monitor/watch/watch.h"

#define WATCH_PAST_NAME (WATCHED_NAME + NAME_SIZE)
#define WATCH_PAST_SAID 256

struct watch_past {
        char name[WATCH_PAST_NAME]; /* "WATCH:SERVICE@HOST/CHECK" */
        int64_t wall_us;            /* When the trap arrived, in microseconds since 1970. */
        int status;                 /* 0 means success. */
        char said[WATCH_PAST_SAID];
};

#define WATCH_PAST_MAX 480
size_t watch_past_encode(const struct watch_past *p, uint8_t bytes[static WATCH_PAST_MAX]);
/* Returns 0, or -EBADMSG if the record is invalid. */
int watch_past_decode(const uint8_t *bytes, size_t n, struct watch_past *ret_past);

/* Formats the name of a check as "WATCH:SERVICE@HOST/CHECK". Returns `text`. */
const char *watch_past_name(const struct watches *w, const struct watched *t, int check,
                            char text[static WATCH_PAST_NAME]);
/* Returns true if the configuration still has a trap check with this name. */
bool watch_past_is_ours(const struct config *config, const char *name);
