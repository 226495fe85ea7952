/* fresh.h - the configuration as its files say it now, read and judged beside the loop: the largest takes
 * seconds, a disk may take longer, and neither may hold a heartbeat up. What comes back is taken over by
 * reload.c.
 *
 * The thread that reads shares nothing with the core. */
#pragma once

#include "config/config.h"
#include "director/plan.h"
#include "heartbeat/key.h"

#include <uv.h>

/* What a director will do, for none of it is to be made in the loop. */
struct fresh_plan {
        int group;    /* index into config->group, */
        int resource; /* and into its resources */
        struct plan_made *made;
};

/* A mirror whose directory this machine does not have. */
struct fresh_gap {
        int group;    /* index into config->group, */
        int resource; /* and into its resources */
};

struct fresh {
        struct config *config; /* NULL: `said` tells what is wrong */
        struct keyring keys;
        size_t plan_count;
        struct fresh_plan *plan;
        size_t gap_count;
        struct fresh_gap *gap;
        char *said; /* lines for people, or "" */
};

struct fresh_reader;

/* `on_read` gets the result during the call, and may take the configuration out of it. 0 or a negative errno.
 */
int fresh_reader_new(uv_loop_t *loop, void (*on_read)(void *user, struct fresh *fresh), void *user,
                     struct fresh_reader **ret_reader);
/* A reader that is at work is left alone: what it reads may hang. */
void fresh_reader_free(struct fresh_reader *r);
/* Not while it is busy. */
void fresh_read(struct fresh_reader *r, const char *path);
