/* The internal state of a director. Private to src/director; other modules use director.h.
 *
 * director.c           commands, plans and scheduling in the event loop
 * health_checks.c    the health checks of the plan
 * ldirectord_compat.c   ldirectord features: fallback commands and maintenance directories
 * problems.c           the director's entries in the cluster's list of problems
 * backend.h            the backends that hold the table: ipvs/backend.c and nft/backend.c */
#pragma once

#include "base/problem/readiness.h"
#include "director/backend.h"
#include "director/director.h"
#include "director/hooks.h"
#include "director/ldirectord/parser.h"
#include "director/local_addresses.h"
#include "director/nft/job.h"
#include "director/saved_state.h"

/* The operation in progress, which can span several iterations of the event loop. TASK_PROBE searches for a
 * table that a previous process left. TASK_VERIFY compares the kernel's table with the desired table, and
 * repairs it. */
enum director_task {
        TASK_NONE,
        TASK_START,
        TASK_STOP,
        TASK_PROBE,
        TASK_VERIFY,
};

/* Maps the ID under which haven-checker knows a check to the check's index in the plan. */
struct director_check_id {
        uint32_t id;
        size_t check;
};

/* Interval at which the kernel's table is verified, because another program might have changed it. */
#define TABLE_VERIFY_INTERVAL span_s(10)

#define NFT_DIGEST_SIZE 17

struct director_ipvs {
        struct ipvs_client kernel;
        enum {
                PHASE_READ_SERVICES, /* read the list of virtual services */
                PHASE_READ_SERVERS,  /* read the real servers of the virtual services */
                PHASE_COMPARE,       /* compare with the desired table */
                PHASE_APPLY,         /* apply the changes */
        } phase;
        /* Copy of director.task_serial. If the two differ, a new task has begun and this state must be
         * reset. */
        uint32_t task_serial;
        struct lb_table owned;     /* keys of the services that the director owns */
        struct lb_table last_read; /* the kernel's table at the last full read, with counters */
        size_t read_count;         /* services of `actual` whose servers have been read */
        struct lb_change_list changes;
        size_t applied_count;
        size_t rejected_count;
        char rejection_text[CHANGE_TEXT_SIZE + IPVS_ERROR_SIZE];
        /* True if director.actual matches the kernel, unless another program has changed the table. */
        bool cache_valid;
        /* True if the current task trusts director.actual and skips reading the kernel's table. */
        bool uses_cache;
        int sync_error[2];      /* last error of each sync daemon, indexed by enum sync_role */
        struct ipvs_sync *sync; /* NULL without a sync interface */
        bool has_served, is_handing_over;
        bool has_connections;         /* A whole replay has arrived, and nothing has been missed since. */
        uint32_t parts;               /* of the running replay, if there was no gap */
        struct ipvs_replies *replies; /* NULL until it is needed */

        /* persistence.c */
        struct lb_table idle; /* the servers of persistent services that had weight 0 at the last review */
        struct lb_table forgotten; /* the servers that are omitted while `forget_steps` is odd */
        int forget_steps;
        bool has_changed, is_switchover_due; /* Either one requests a review. */
};

struct director_nft {
        /* Listener for changes to the nftables ruleset; NULL while the director has no table, or if listening
         * has failed. */
        struct nft_events *events;
        /* The kernel has reported an nftables change since the director last verified its table. */
        bool notified;
        /* Earliest time at which a reported nftables change may start the next verification of the table. */
        instant verify_not_before;
        char table[280];
        char program[256];
        char digest[NFT_DIGEST_SIZE]; /* digest of the table after the director's last change */
        /* The kernel's counter of nftables changes after the director's last change; 0 if unknown. */
        uint32_t generation;
        /* True if director.actual matches the kernel for as long as the table's digest equals `digest`. */
        bool cache_valid;
        struct nft_job *job;         /* the running haven-nft call, or NULL */
        struct nft_job *counter_job; /* runs beside `job`, so that it delays no change */
        enum nft_job_type job_type;
        uint32_t task_serial;          /* value of director.task_serial when the job was started */
        instant counters_due;          /* the next periodic read of the counters */
        instant counters_requested_at; /* when the counters were last requested */
};

struct director {
        struct director_setup setup;
        char name[96];
        char state_prefix[256];
        char checker_path[256];
        struct director_plan *plan;
        struct farm *farm;
        struct director_check_id *checks_by_id; /* the plan's checks, sorted by ID */
        struct checker *checker;
        struct drain_list drains;
        struct director_hooks hooks;

        bool active;
        bool eligible; /* This node is eligible to take over, so the director might be started at any time. */
        /* True once a standby director may preload its table into the kernel. That must wait until any table
         * that a previous process left there has been adopted or removed. */
        bool may_preload;
        /* The director is not active, but the kernel might hold some of its virtual services. */
        bool preloaded;
        /* this machine's addresses when the standby table was last computed */
        struct local_addresses local_addresses;
        /* Incremented for each task, so that the results of an earlier task can be recognized as stale. */
        uint32_t task_serial;
        enum director_task task;
        bool plan_changed; /* True if the plan or `eligible` has changed since the table was last set up. */
        struct lb_table desired; /* the table that the current task is to produce */
        /* Cached copy of the kernel's table. Between tasks, it contains only the director's own services. */
        struct lb_table actual;
        char error_text[CHANGE_TEXT_SIZE + IPVS_ERROR_SIZE + 96];
        char forwarding_error[FORWARDING_ERROR_SIZE]; /* message if IP forwarding is disabled, or "" */
        instant verify_due;
        uint32_t removal_count;
        instant counters_read_at; /* when the cached counters were read */

        const struct director_backend_ops *backend;
        struct director_ipvs ipvs;
        struct director_nft nft;
        /* Periodic check of whether this standby node could take over load balancing. */
        struct readiness_check readiness;
        struct nft_job *nft_probe;

        instant save_due;       /* when to save changed check results, or INSTANT_NEVER */
        bool changes_pending;   /* services have changed and are not applied to the kernel yet */
        instant now;            /* start time of the current step */
        uv_idle_t *idle_handle; /* runs a step in the next iteration of the event loop */
        uv_timer_t *timer;      /* runs a step later */
        bool freed;             /* director_free() was called; the struct is freed when `timer` is closed */

        /* When to reread ldirectord's `maintenancedir` directories, whose files take real servers out of use;
         * INSTANT_NEVER if there are none. */
        instant maintenance_due;
        struct maintenance_scanner *maintenance;
        bool has_fallback_commands; /* at least one service has a fallback command */
        /* For each service, whether its fallback command last ran with "start" or "stop" (enum
         * fallback_state). */
        unsigned char *fallback_state;
        struct child *fallback_child; /* the running fallback command, or NULL */
};

/* Size of the path of one of the director's files in the run directory. */
#define DIRECTOR_PATH_SIZE 300
const char *director_state_path(const struct director *d, const char *what,
                                char path[static DIRECTOR_PATH_SIZE]);
/* Schedules an update of the kernel's table, because the desired state of a service might have changed. */
void director_schedule_update(struct director *d);

/* Task control for the backends. director_begin_task() starts a task and abandons the current one.
 * director_finish_task() ends the task and reports `event`. director_fail_task() records an error, ends the
 * task and schedules a retry. director_reschedule() recomputes when the next step is due. */
void director_begin_task(struct director *d, enum director_task task);
void director_finish_task(struct director *d, enum director_event event, const char *text);
void director_fail_task(struct director *d, const char *text);
void director_reschedule(struct director *d);
/* Computes `d->desired`, the table that the current task must produce, from the plan, the check results and
 * the time. A director that is active or starting gets the full table; any other gets only what a standby
 * node preloads (standby_table.h). Also empties the farm's queue of changed services. Returns 0 or
 * -ENOMEM. */
int director_build_desired_table(struct director *d);
/* Returns whether the director maintains a load balancing table in the kernel, either as the active director
 * or on standby. */
bool director_maintains_table(const struct director *d);
/* Checks that IP forwarding is enabled if the table that has just been set up needs it. If not, notifies the
 * operator, but does not repeat an unchanged message. */
void director_check_ip_forwarding(struct director *d);
/* Updates `removal_count` for changes that the kernel has applied. */
void director_note_removals(struct director *d, const struct lb_change_list *c);
/* Logs changes that were made to the kernel's load balancing table, and passes them to the `on_change`
 * callback. */
void director_report_changes(const struct director *d, const struct lb_change_list *c);

/* ipvs/sync.c. A failed director_begin_sync() can be repeated. A handover sends the connections that the kernel
 * discards when its master daemon stops, and calls director_reschedule() when it has cleared `is_handing_over`. */
void director_note_table_change(struct director *d);
void director_begin_sync(struct director *d);
void director_end_sync(struct ipvs_sync *s);
void director_hand_connections_over(struct director *d);
/* ipvs/backend.c */
void director_restart_sync_daemons(struct director *d);
void director_retry_sync_daemons(struct director *d); /* those whose last start or stop has failed */

/* ipvs/persistence.c. The steps must be far enough apart for the kernel to drop the entries of a removed server. The
 * second function applies the current step to a standby's desired table. */
void director_step_forgetting(struct director *d);
void director_omit_forgotten_servers(const struct director *d, struct lb_table *t);

/* ipvs/replies.c. director_count_replies() sets `unanswered` in a table that has just been read, before that table
 * replaces `last_read`. The second function applies only to the servers of firewall marks. */
void director_count_replies(struct director *d, struct lb_table *t);
bool director_has_unanswered_handshakes(const struct director *d, const struct ip *server);
void director_free_replies(struct ipvs_replies *r);

/* Assigns a unique ID to each check of the plan. Returns an array sorted by ID that the caller frees, or NULL
 * if out of memory. */
struct director_check_id *director_assign_check_ids(struct director_plan *p);
/* Starts the plan's health checks, and passes any results that are already known to d->farm, which tracks the
 * real servers' health. */
void director_start_checks(struct director *d);
/* Stops the checks in `old`, the `count` checks of the previous plan, that are not in the current plan. */
void director_stop_removed_checks(struct director *d, const struct director_check_id *old, size_t count);
/* Saves the check results if that is due, so that a restarted daemon does not begin with unknown results. */
void director_save_check_results(struct director *d);

/* Prepares the ldirectord features `maintenancedir` and `fallbackcommand` for a new plan. Takes ownership of
 * `fallback_state`, a zeroed array with one byte per service, which becomes `d->fallback_state`. */
void director_ldirectord_compat_init(struct director *d, unsigned char *fallback_state);
void director_ldirectord_compat_free(struct director *d);
/* Rereads ldirectord's `maintenancedir` directories if that is due. A real server is out of use while a file
 * in such a directory names it. */
void director_scan_maintenance_dirs(struct director *d);
/* Runs ldirectord's `fallbackcommand` for a virtual service that has gone up or down. Only one command runs
 * at a time. */
void director_run_fallback_commands(struct director *d);
