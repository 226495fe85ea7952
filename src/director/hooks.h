/* Runs the `on-up` and `on-down` commands (hooks) of a director's real servers and virtual services. The
 * director calls these functions from its event loop.
 *
 * Each hook remembers whether it last reported "up" or "down". It runs a command whenever the current state
 * of its server or service differs from that. If the state changes and changes back while a command is
 * running, no further command is run. */
#pragma once

#include "director/server_farm.h"

#include <uv.h>

#define HOOKS_RUNNING_MAX 8

struct hook {
        const struct plan_hooks *plan;
        size_t service, server; /* plan indexes; `server` is SIZE_MAX for the service's own hook */
        bool down;
        /* True for a virtual service whose hook has not run yet. Its first state is always reported. */
        bool is_new;
};

struct hook_run {
        struct director_hooks *hooks;
        struct child *child; /* NULL if this slot is free */
        /* Pool and name of the real server or virtual service for which the command runs; `commands` is
         * empty. */
        struct plan_hooks subject;
        bool down;
        instant deadline;
};

struct director_hooks {
        uv_loop_t *loop;
        const char *director;
        void (*on_end)(void *user, const char *failure); /* `failure` is NULL on success */
        void *user;
        size_t count;
        struct hook *hook; /* sorted by pool and then by the name of the real server or virtual service */
        struct hook_run run[HOOKS_RUNNING_MAX];
};

/* Switches to the hooks of a new plan. Must be called before the previous plan is freed. Hooks that still
 * exist keep their state. Returns 0, or -ENOMEM with nothing changed. */
int director_hooks_set_plan(struct director_hooks *h, const struct director_plan *plan);
/* Starts the commands that are due, and kills those that have timed out. */
void director_hooks_run_pending(struct director_hooks *h, const struct farm *farm, bool active, instant now);
/* Returns when the next running command times out, or INSTANT_NEVER. */
instant director_hooks_next_deadline(const struct director_hooks *h);
/* Frees the hooks. Commands that are still running are allowed to finish. */
void director_hooks_free(struct director_hooks *h);
