/* The data structures of checker.c, which its tests also examine. */
#pragma once

#include "base/child/supervised.h"
#include "monitor/check/check_map.h"
#include "monitor/check/checker.h"

#define CHECKER_TICK_MS 5000 /* Interval of haven-checker's keepalive messages. */

/* A check that haven-core has started. */
struct checker_entry {
        uint32_t id;
        uint32_t generation;
        /* The check's definition, from config_check_encode(). The first `timing_size` bytes hold the timing
         * settings. */
        uint8_t *check;
        size_t check_size;
        size_t timing_size;
        char *target;
        span timeout;
        int fall;
        struct check_health health;
        struct probe_outcome outcome; /* Owns its `message` string. */
        instant probed_at, failing_since;
        /* The last result sent to a passive (`trap`) check, or NULL. Owns its `message` string. */
        struct probe_outcome *last_trap;
        int failures_to_report; /* Number of consecutive failures that are reported individually. */
        bool start_sent;        /* The current definition of the check has been sent to haven-checker. */
        /* haven-checker has been sent this or an earlier definition, so stopping the check requires a STOP
         * packet. */
        bool needs_stop;
};

/* A check state that a previous haven-core process saved. It is kept until its check is started. */
struct saved_check_state {
        struct check_health health;
        uint64_t identity;
};

struct checker {
        uv_loop_t *loop;
        char program[512];
        check_result_fn *on_result;
        void *user;
        struct check_map checks;
        /* Stopped checks (struct checker_entry) whose STOP packet has not been sent. */
        struct check_map stopping;
        struct check_map saved;
        instant saved_at; /* When the saved states were last known to be current. */
        uint32_t last_generation;
        /* Lowest check ID whose START packet may still be unsent, or UINT32_MAX for none. */
        uint32_t first_unsent_id;

        /* Checks with a `user` setting belong to a second checker, which has its own process. */
        struct checker *user_checker; /* NULL until it is first needed. */
        /* Set only in the checker for checks with a `user` setting. Points to the main checker, which saves
         * the check states of both. */
        struct checker *parent;

        struct supervised helper; /* The haven-checker process. */
        int missed_keepalives;
        uint64_t tick_ms; /* CHECKER_TICK_MS, except in tests. */

        struct loop_timer *timer; /* Detects that haven-checker hangs. */

        char autosave_path[512];   /* Path from checker_enable_autosave(), or empty. */
        uv_timer_t autosave_timer; /* Runs while there are unsaved changes. */
        char saved_path[512];      /* The file that holds the saved states, or empty. */
        bool dirty;                /* The check states have changed since they were last saved. */
};
