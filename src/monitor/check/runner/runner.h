/* The scheduler of haven-checker, which runs each check independently of the others.
 *
 * First probes are spread over the first second, and later ones over the whole interval. If a probe is still
 * running when the next one is due, the next one is skipped; see also `second_probe`. The runner communicates with haven-core over
 * `fd` (protocol.h). While haven-core is not reading, each check keeps only its latest report. */
#pragma once

#include "monitor/check/check_map.h"
#include "monitor/check/probe.h"
#include "monitor/check/protocol.h"
#include "monitor/check/runner/host_lookup.h"
#include "monitor/check/runner/timer_heap.h"

/* A loaded implementation of a check type, with the state that all its checks share. */
struct probe_backend {
        const struct probe_ops *ops;
        void *shared;
};

struct runner {
        uv_loop_t *loop;
        int fd;
        uv_poll_t poll;
        uv_timer_t keepalive_timer;
        struct check_map checks;  /* The struct scheduled_check of each check, by ID. */
        struct timer_heap timers; /* The next probe start or timeout of every check. */
        uv_timer_t timer;         /* Fires for the first entry in `timers`. */
        uint64_t timer_ms;        /* Expiry time of `timer`, on the uv_now() clock. */
        /* Total time for which this process was stalled, for example because it was paused or got no CPU. */
        uint64_t stalled_ms;
        /* More checks are due than one event loop iteration may start, so the next iteration must
         * continue. */
        bool more_due;
        uv_prepare_t prepare;
        instant now; /* Cached time of this iteration, or INSTANT_NEVER if not read yet. */
        struct probe_context context;
        /* The loaded implementations of check types, in no particular order. A type can have two: one built
         * in, and one in a shared object. */
        struct probe_backend backend[2 * CHECK_TYPE_COUNT];
        size_t backend_count;
        const struct lookup_ops *resolver; /* The resolver, or NULL until the first lookup. */
        /* Number of checks started so far. It is used to give each new check a different time offset, so that
         * the probes are spread over the interval. */
        uint32_t started;
        int handles;               /* Open libuv handles. The runner is freed with the last one. */
        uint32_t first_pending_id; /* Lowest ID that may have an unsent report, or UINT32_MAX for none. */
        /* The batch of "result unchanged" reports. It is sent when it is full, or with the next keepalive. */
        struct checker_packet unchanged_batch;
};

/* The addresses of a host that has several. They are tried in turn until one accepts the connection. */
struct host_addresses {
        size_t next, count;
        struct ip ip[LOOKUP_ADDRESSES_MAX];
};

/* One check, which is either waiting for its next probe or running one. */
struct scheduled_check {
        /* The timer entry: the start of the next probe, or the timeout of the running one. Must be the first
         * member. */
        struct timer_entry timer;
        struct runner *runner;
        uint32_t id;
        uint32_t generation;
        struct config_check check;
        struct check_health health;
        uint32_t phase; /* When in each interval the probe starts; 2^32 corresponds to the whole interval. */
        uint64_t start_ms; /* Start time of the next or current probe, on the uv_now() clock. */
        /* `start_ms` belongs to the check's regular schedule (one probe per interval), and is not an extra
         * probe. */
        bool on_schedule;
        /* When the probe times out or tries the host's next address, on the uv_now() clock. */
        uint64_t deadline_ms;
        uint64_t stalled_ms; /* The runner's `stalled_ms` when the probe began. */
        bool repeated; /* The previous probe failed while this process was paused, and is being repeated. */
        uint64_t timeout_ms; /* When the whole probe times out, on the uv_now() clock. */
        bool may_stall;      /* The probe is patient, and the service has been prompt so far. */
        bool confirming; /* The previous probe has used up the check's patience, so this one has only `timeout`. */
        /* A second attempt beside an overdue probe, or NULL. Its success shows that only one request is stuck. */
        struct probe *second_probe;
        bool tried_twice;
        int maintenance_left;             /* Other failures that it takes to end CONDITION_MAINTENANCE. */
        struct probe *probe;              /* The probe in progress, or NULL. */
        struct host_lookup *lookup;       /* The host name lookup that precedes the probe, or NULL. */
        struct host_addresses *addresses; /* Set while one of several addresses is being tried. */
        struct probe_backend *backend;    /* NULL until the first probe. */
        instant started_at;
        struct probe_outcome outcome; /* Owns its `message` string. */
        instant probed_at;
        instant reported_at;
        int probes_since_report; /* Probes since the last report to haven-core. */
        int failures_to_report;  /* Number of consecutive failures that are reported individually. */
        bool message_changed;    /* `outcome.message` has changed since the last report. */
        bool report_pending;     /* A report is pending because the socket was full. */
};

/* Returns the current time. The clock is read only once per event loop iteration. */
instant runner_now(struct runner *r);
/* Returns the total time, in milliseconds, during which this process should have run but did not. This
 * happens when the process or the machine is paused, or the CPUs are overloaded. Short delays are not
 * counted. */
uint64_t runner_stalled_ms(struct runner *r);

/* --- scheduled_check.c --- */

/* Returns when in each interval the nth check is probed, where 2^32 corresponds to the whole interval. The
 * offsets are spread evenly for any number of checks. */
uint32_t runner_probe_offset_in_interval(uint32_t n);
/* Schedules the first probe of a new check. Returns 0 or -ENOMEM. */
int runner_schedule_first_probe(struct scheduled_check *sc);
/* Gives a passive (`trap`) check the last result that it received earlier, if haven-core's START packet
 * contains one. */
void runner_restore_trap(struct scheduled_check *sc, const struct checker_packet *p);
/* Handles a check whose timer has expired: starts a probe, or checks the running probe for a timeout. */
void runner_handle_check_timer(struct scheduled_check *sc);
void runner_free_check(struct scheduled_check *sc);

/* --- runner.c --- */

/* Reports a finished probe to haven-core if necessary. `changed` means that the state or the reason has
 * changed. */
void runner_report_result(struct scheduled_check *sc, bool changed);
