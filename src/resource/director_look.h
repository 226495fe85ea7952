/* director_look.h - looks at ldirectord's files beside the loop, and reads them when one has changed: their disk may hang,
 * and heartbeats do not wait for it. */
#pragma once

#include "director/plan.h"

#include <uv.h>

struct director_look;

struct looked {
        struct plan files;  /* they alone: as they were given, and what was seen now */
        bool read;          /* one has changed, or it was asked for: */
        struct plan plan;   /* plan_put_files() has made this of all, */
        int error;          /* with this answer */
        char why[PLAN_WHY]; /* and this one */
};

/* `on_looked` may take the plan. 0 or a negative errno. */
int director_look_new(uv_loop_t *loop, void (*on_looked)(void *user, struct looked *l), void *user,
                      struct director_look **ret_look);
/* Waits for nothing. */
void director_look_free(struct director_look *look);
/* `read`: also when nothing has changed. Does nothing while it looks already. */
void director_look_at(struct director_look *look, const struct plan_file *file, size_t count, bool read);
