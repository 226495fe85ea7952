/* Internal data structures of haven-core's checker interface, shared by checker.c and checker_state_file.c. */
#pragma once

#include "base/child/supervised.h"
#include "monitor/check/checker.h"
#include "monitor/check/check_map.h"

#define CHECKER_TICK_MS 5000 /* Interval of haven-checker's keepalive messages. */

/* A check that haven-core has started. */
struct wanted {
        uint32_t id;
        uint32_t generation;
        uint8_t *check; /* From check_encode(): the timing settings (`rhythm_size` bytes), then the rest. */
        size_t check_size;
        size_t rhythm_size;
        char *target;
        span timeout;
        int fall;
        struct verdict verdict;
        struct outcome outcome; /* Owns its `said` string. */
        instant at;
        struct outcome *past; /* The last trap message, or NULL. Owns its `said` string. */
        int count;            /* Number of consecutive failures that are reported individually. */
        bool told;            /* The current definition of the check has been sent to haven-checker. */
        /* haven-checker has been sent this or an earlier definition, so stopping the check requires a STOP
         * packet. */
        bool there;
};

/* A state that a previous haven-core process saved. It is kept until its check is started. */
struct saved {
        struct verdict verdict;
        uint64_t identity;
};

struct checker {
        uv_loop_t *loop;
        char program[512];
        check_result_fn *on_result;
        void *user;
        struct table wanted;
        struct table stopping; /* Stopped checks (struct wanted) whose STOP has not been sent. */
        struct table saved;
        instant saved_at; /* When the saved states were last known to be current. */
        uint32_t generations;
        uint32_t untold; /* Lowest ID that may still need a START, or UINT32_MAX for none. */

        /* Checks with a `user` setting belong to a second checker, which has its own process. */
        struct checker *as_users; /* NULL until it is first needed. */
        /* In the second checker, points to the first one, which saves the states of both. NULL in the first
         * checker. */
        struct checker *owner;

        struct supervised helper; /* The haven-checker process. */
        int silent_ticks;
        uint64_t tick_ms; /* CHECKER_TICK_MS, except in tests. */

        uv_timer_t *timer; /* Detects a hang while the process runs. */

        char keep_path[512];    /* Path from checker_keep(), or empty. */
        uv_timer_t *keep_timer; /* Runs while there are unsaved changes. */
        char saved_path[512];   /* The file that holds the saved states, or empty. */
        bool saved_others;      /* The file differs from the current states. */
};

/* Returns a hash of the settings that must be equal for a saved state to apply to a check. */
uint64_t wanted_identity(const struct wanted *w);
void saved_free(struct checker *c);
/* Schedules a save because a state has changed. */
void saved_due(struct checker *c);
/* Renews the timestamp of the saved states, or rewrites the file if it is outdated. */
void saved_renew(struct checker *c);
/* Returns the initial state of a new check: the saved state if it is recent enough, and otherwise unknown. */
struct verdict saved_take(struct checker *c, const struct wanted *w, span interval);
