/* The internal state of a group, for the engine only. All other code uses group.h.
 *
 *   group.c            the steps of starting, stopping and recovering
 *   resource_events.c  events from resources, and the response to failures
 *   storage.c          which resources a recovery leaves running
 *   dispatch.c         operations that apply to every resource, and queries
 *   freeze.c           freezing a group instead of stopping it
 *   hang.c             which program loses its stop timeout after a hang
 *   independent.c      resources without which the group keeps running
 *   maintenance.c      which resources are in maintenance
 *   pause.c            keeping services stopped while their files are restored
 *   live_migration.c   live migration
 *   stray_resources.c  resources that were started outside haven, and the end of maintenance
 *   reload.c           applying a reloaded configuration */
#pragma once

#include "resource/engine/group/group.h"

enum group_state {
        GROUP_IDLE, /* No resource is known to be running. */
        /* The group is not assigned to this node, which is looking for manually started resources and
         * stopping them. */
        GROUP_PROBING,
        GROUP_ADOPTING,   /* Probing which resources are already running, to manage them without a restart. */
        GROUP_STARTING,   /* Starting the resources in order. */
        GROUP_UP,         /* All resources of `start_scope` are running. */
        GROUP_RECOVERING, /* Stopping the failed resource and those after it, to restart them. */
        GROUP_RESTART_BACKOFF, /* Waiting before the restart. */
        GROUP_ROLLING_BACK,    /* Stopping all resources after a failed start. */
        GROUP_STOPPING,        /* Stopping all resources on command. */
        GROUP_RECOVERY_FAILED, /* Recovery has failed; the other resources run until the group is stopped. */
        GROUP_STOP_FAILED,     /* A resource cannot be stopped. */
        GROUP_FREEZING,
        GROUP_FROZEN, /* Waiting to be resumed or stopped. */
};

/* An entry in the queue of resources that must be stopped to apply a configuration reload. */
struct queued_stop {
        struct resource *resource;
        bool will_restart; /* The resource stays in the group and will be restarted; otherwise it is freed. */
};

/* What is known about a health check that has stalled (hang.c). */
struct check_stall {
        bool is_stalled;
        struct hang_diagnosis *diagnosis; /* NULL unless one is in progress. */
        uint64_t hung;                    /* Its result, until the check is down. */
};

struct resource_group {
        struct resource_group *next; /* The next group in context->groups. */
        struct engine *engine;
        struct resource_context *context;
        char name[NAME_SIZE];
        size_t count;
        struct resource *resource[RESOURCES_MAX];
        /* Caches that no resource has a `set_ready` operation, so that engine_set_standby_readiness()
         * can skip its loop. */
        bool has_no_ready_op;
        /* The resources that a reload must stop, in reverse order, before anything else is stopped or
         * started. */
        size_t stop_queue_count;
        struct queued_stop stop_queue[2 * RESOURCES_MAX];
        /* Another reload is queued, and is carried out after the current one. Until then, the resources are those
         * of an earlier configuration. */
        bool reload_queued;
        /* True while the group still runs as it did before a pending reload: the reload has not stopped or
         * started anything yet, and no resource has failed. */
        bool untouched_by_reload;
        bool stop_queue_blocked; /* A resource in `stop_queue` could not be stopped. */
        bool stop_has_failed;    /* A stop has failed since the group was last idle or starting. */
        /* The reload is on hold, because a dependent group (one that starts after this one) cannot be
         * stopped. The resources of the old configuration keep running. */
        bool reload_postponed;
        /* A reload is restarting resources, and the dependent groups on this node are kept stopped. */
        bool reloading;
        bool manual_restart; /* `reloading` was set for `haven restart`, not for a reload. */
        /* The group must give up starting, because a reload cannot be completed. Either a group on which this
         * one depends did not start again, or a dependent group cannot be stopped. `reason` has the
         * message. */
        bool start_abandoned;
        /* All resources were running when the current probe began. If the probe confirms this, no event is
         * reported. */
        bool routine_probe;
        bool stray_note_published; /* Other nodes have been told that the group might be running here. */
        bool wait_reported;
        /* For each node, when this node first noticed that the node's replicated note about resources started
         * outside haven (stray_resources.c) is outdated. A note is outdated if it was written before that
         * node's haven-core restarted. Zero if the note is current or does not exist. */
        instant outdated_since[NODES_MAX];
        /* When the group began to wait for another node to stop a resource that was started there outside
         * haven; 0 if the group is not waiting. */
        instant waiting_since;
        struct wait
                wait; /* What the last step of a start has waited for, other than a resource's own start. */

        enum group_state state;
        struct engine_epoch epoch;
        enum engine_start_scope start_scope;
        bool probe_addresses;
        bool allows_partial_start; /* See engine_allow_partial_start(). */
        bool address_conflict;     /* The start failed because another host has the address. */
        /* True if all resources have been running at some time since the last start command. A failure that
         * cannot be repaired is then reported as ENGINE_FAILED instead of ENGINE_START_FAILED. */
        bool was_fully_started;
        uint32_t repair;                        /* See struct engine_report. Set only during the report. */
        bool reported_serving;                  /* ENGINE_SERVING was sent during the present start. */
        enum engine_report_type pending_report; /* The report to send once the group is up. */
        bool released;                          /* The current stop has reported ENGINE_RELEASED. */
        /* The next stop reports ENGINE_RELEASED without waiting for services and processes; see
         * engine_enable_early_release(). */
        bool release_early;
        instant keep_until;    /* Set by engine_keep_connections(), until the addresses have been stopped. */
        bool start_after_stop; /* Start the group again once it has stopped. */
        /* The group was last stopped because its database lost the primary role (ENGINE_PRIMARY_LOST). The
         * next start therefore does not reset `restart_count`. */
        bool lost_primary;
        bool exclusive_data; /* The group has `exclusive = data`: no resource may run on two nodes. */
        /* How many times in a row a resource that was started outside haven had to be stopped.
         * `stray_stopped_at` is the time of the last stop. */
        unsigned stray_stop_count;
        instant stray_stopped_at;
        size_t recover_from; /* A recovery stops the resource at this index and those after it. */
        char reason[RESOURCE_MESSAGE_SIZE];

        /* The maintenance settings in effect. `maintenance.group` is also true while the whole cluster is in
         * maintenance. */
        struct engine_maintenance maintenance;
        bool ignores_failures;   /* The group has `on-failure = ignore`. */
        bool recovering;         /* Resources are being restarted after a failure. */
        bool restarts_forbidden; /* See engine_forbid_restarts(). */
        /* The group has been reported as failed, but keeps its storage and retries the failed resource. */
        bool held;
        span hold_delay; /* The delay before the next attempt of a held group. */
        int restart_max;
        span restart_window;
        size_t restart_count;
        instant *restarts; /* The times of the last `restart_max` restarts, oldest first. */
        struct loop_timer *retry_timer;
        struct loop_timer *step_timer; /* Continues the steps in a later iteration of the event loop. */
        /* Continues the steps at `independent_step_at`, when a wait of an independent resource ends. */
        struct loop_timer *independent_timer;
        instant independent_step_at;
        bool lease_expired; /* The lease has expired since the last start command. */

        /* Checks whether the group's notify program and health check commands can be run on this node. */
        struct prerequisites *prerequisites;

        struct check_stall stall[CHECKS_MAX];

        struct group_migration *migration;
        /* No resource may be started, because of a live migration; see engine_forbid_start(). */
        bool start_forbidden;

        bool freeze_invalid; /* A reload has changed the frozen group, and this has not been reported yet. */

        /* A bit mask of the address families for which the group needs the sysctl ip_nonlocal_bind. */
        unsigned nonlocal_bind;

        bool stepping, step_again;
        /* The steps were called from `step_timer`. Any other caller can be inside a driver, which continues
         * to use its resource afterward. */
        bool may_free_resources;
};

/* Defined in engine.c. The files of this directory implement some functions of engine.h themselves. */
struct resource_group *engine_group(const struct engine *e, int group);
/* Passes a report to haven-core. `resource` has the same meaning as in struct engine_report. */
void engine_send_report(struct resource_group *g, enum engine_report_type kind,
                        enum resource_type_id resource, const char *text);

/* Changes `state`. No other code may assign that field. */
void group_set_state(struct resource_group *g, enum group_state state);
/* Runs the state machine until it has to wait for an event. */
void group_run_state_machine(struct resource_group *g);
/* Returns true if stopping the group requires stopping `r`. With `unknown`, this includes a resource that has
 * not been probed yet. */
bool group_resource_needs_stop(const struct resource *r, bool unknown);
/* Returns the index of the first resource that the group needs and that is not started, or `g->count`. */
size_t group_first_missing_resource(const struct resource_group *g);
/* Applies the restart limit and the settings `on-failure` and `exclusive` from `config`. Earlier restarts
 * still count against the new limit. Returns 0, or -ENOMEM without changing anything. */
int group_apply_restart_policy(struct resource_group *g, const struct config_group *config);
void group_send_report(struct resource_group *g, enum engine_report_type kind, const char *text);
void group_report_info(struct resource_group *g, enum resource_type_id resource, const char *text);
/* Returns true if the group is being adopted, started or recovered. */
bool group_is_coming_up(const struct resource_group *g);
/* Stops the resource, unless it is already stopping or has to wait. Returns true if another step should
 * follow immediately. */
bool group_stop_resource(struct resource_group *g, struct resource *r);
void group_start_again(struct resource_group *g);
/* Schedules another step after a short delay, to poll conditions of other groups and other nodes. */
void group_schedule_poll(struct resource_group *g);

/* Returns true if `g` lists `first` in its setting `after`. */
bool group_starts_after(const struct resource_group *g, const struct resource_group *first);
/* Restarts the resources that an operator's command has put into `stop_queue`, and with `dependents` also the
 * groups that start after this one. */
void group_begin_manual_restart(struct resource_group *g, bool dependents);
/* Returns true if nothing may start, because a resource has asked for a pause; defined in pause.c. Call it once
 * `stop_queue` has been processed. */
bool group_stays_paused(struct resource_group *g);

/* Works on the resources that a reload must stop (`stop_queue`); defined in reload.c. Returns false if the
 * reload has nothing left to do, so that the caller can continue with its own step. Otherwise returns true,
 * and the caller must return `*ret_more`, which says whether another step should follow immediately. */
bool group_step_stop_queue(struct resource_group *g, bool *ret_more);
bool group_is_queued_for_stop(const struct resource_group *g, const struct resource *r);
/* Returns the index of `r` in the list, or `count`. */
size_t resource_list_find(struct resource *const *list, size_t count, const struct resource *r);
/* Returns true if a reload of this group has to wait until its dependent groups have stopped. If a dependent
 * group cannot be stopped, the function sets `reload_postponed`. If this group is then no longer fully
 * running (`untouched_by_reload` is false), the function also sets `start_abandoned`. */
bool group_waits_for_dependents(struct resource_group *g);
/* Waits while a reload is restarting a group on which this one depends. */
struct wait group_waits_for_dependency_reload(const struct resource_group *g);
/* Clears the group's `reloading` state. Called when the group is up again after a configuration reload, or
 * will not come up. */
void group_end_reloading(struct resource_group *g);

/* Returns true if `r` runs inside another resource (setting `runs-in`) that has failed and is stopped next. A
 * failed stop of `r` is then not final. */
bool group_has_host_resource_failed(const struct resource_group *g, const struct resource *r);

/* Performs one step of freezing the group (freeze.c). Returns true if another step should follow
 * immediately. */
bool group_step_freezing(struct resource_group *g);
/* Returns true if a stop reports ENGINE_RELEASED without waiting for `r`. */
bool group_stops_after_release(const struct resource_group *g, const struct resource *r);
/* Reports ENGINE_FREEZE_FAILED: the group cannot be frozen or resumed, and must be stopped instead. */
void group_report_freeze_failure(struct resource_group *g, const char *why);
/* Records that a frozen group cannot be resumed, because a reload has changed its resources. The report
 * ENGINE_FREEZE_FAILED must wait until haven-core has finished the reload, so group_report_if_unresumable()
 * sends it in the next iteration of the event loop. */
void group_mark_unresumable(struct resource_group *g);
void group_report_if_unresumable(struct resource_group *g);
/* Thaws all resources before any is stopped, because a resource may need the earlier ones in order to
 * stop. */
void group_thaw(struct resource_group *g);

/* Defined in independent.c. */
/* Performs one step for the independent resources of a group that is up. Returns true if another step should
 * follow immediately. */
bool group_step_independent(struct resource_group *g);
/* Returns true if the group counts as started while `r` is not. */
bool group_runs_without(const struct resource_group *g, const struct resource *r);
/* Returns true if the start of the group continues without starting `r` or waiting for it. */
bool group_start_skips(struct resource_group *g, struct resource *r);
/* Must see every event. Returns true if the event concerns only `r`, so that the group must ignore it.
 * `message` is `text` with the name of the resource. */
bool group_on_independent_event(struct resource_group *g, struct resource *r, enum resource_event event,
                                const char *text, const char *message);
/* Returns true if a resource that is not optional is kept stopped. */
bool group_lacks_needed_resource(const struct resource_group *g);
void group_on_independent_timer(void *user);
/* Forgets the failures of `r`, so that the next attempt is due at once. */
void resource_reset_retries(struct resource *r);
/* Returns true if `r` has failed, and a problem was raised. */
bool resource_raise_independent_problem(const struct resource *r, const struct problem_sink *to);

/* Defined in ../nonlocal_bind.c. */
/* Enables the ip_nonlocal_bind sysctls if this group needs them now, and restores them once no group does.
 * `ending` means that the group is about to be freed. */
void nonlocal_bind_update(struct resource_group *g, bool ending);
/* Disables the ip_nonlocal_bind sysctls if an earlier haven-core had enabled them and then crashed. */
void nonlocal_bind_reset_after_crash(const struct resource_context *context);

/* Defined in hang.c. Must be called before the group's resources or checks change. */
void group_forget_stalls(struct resource_group *g);
/* Fails a program whose queue does not drain, if haven may restart it. Only a certain hang shortens its stop. */
void group_on_hung_program(struct resource_group *g, struct resource *r, bool is_certain);

/* Defined in storage.c. */
/* Returns true if `r` keeps running while the resources before it restart. Removing an address would not help,
 * and a database that is demoted cannot be promoted again in the same epoch (replication rule K5). */
bool resource_outlasts_restarts(const struct resource *r);
/* Returns the index from which a failed check restarts the group, or `g->count` if it has no service. */
size_t group_find_first_service(const struct resource_group *g);
bool group_runs_storage_before(const struct resource_group *g, size_t index);

/* Defined in maintenance.c. */
/* Returns true if the whole group is in maintenance on this node. */
bool group_in_maintenance(const struct resource_group *g);
/* Returns true if the recovery of the resources from index `from` on must wait for the end of maintenance. */
bool group_maintenance_defers_recovery(const struct resource_group *g, size_t from);

/* Returns true if the group, or a running group that would restart with it, has a resource in maintenance
 * (reload.c). */
bool group_maintenance_blocks_restart(const struct resource_group *g);

/* Defined in live_migration.c. */
int group_migration_new(struct resource_group *g);
void group_migration_free(struct group_migration *m);
bool group_is_migrating(const struct resource_group *g);
/* Completes a live migration on its target node. If the resource has arrived, it is adopted; otherwise it is
 * stopped and started afresh. Returns false if no migration is in progress. */
bool group_migration_complete(struct resource_group *g);
/* Cancels a migration, because the group is about to stop. */
void group_migration_cancel(struct resource_group *g);
bool group_migration_delays_stop(const struct resource_group *g);
/* Returns true if a migration from or to this node is in progress and within its timeouts. */
bool group_migration_delays_shutdown(const struct resource_group *g);

/* Defined in stray_resources.c. */
void group_probe_for_strays(struct resource_group *g);
bool group_step_probing(struct resource_group *g);
void group_on_stray_resource(struct resource_group *g, struct resource *r);
/* Handles the failed stop of a resource that was started outside haven. */
void group_on_stray_stop_failed(struct resource_group *g);
void group_publish_stray_note(struct resource_group *g);
/* Makes `r` wait while it might be running on another node. If `r` is NULL, the
 * wait applies to any resource. */
struct wait group_waits_for_remote_stray(struct resource_group *g, struct resource *r);

/* Carries out a queued reload, once the current reload has no more resources to stop. */
void group_apply_queued_reload(struct resource_group *g);
/* Gives up starting or recovering the group (resource_events.c). If the group was never fully started, its
 * resources are stopped again. Otherwise the recovery is marked as failed, and `g->reason` is reported. */
void group_abandon_start_or_recovery(struct resource_group *g);
/* As engine_explain_ineligibility(). */
bool group_explain_ineligibility(const struct resource_group *g, char *text, size_t size);
/* These two return whether any of the group's present resources has reported that condition. */
bool group_is_ineligible(const struct resource_group *g);
bool group_is_less_preferred(const struct resource_group *g);
/* The event callback for resource_new(). `user` is the group. */
void group_on_resource_event(void *user, struct resource *r, enum resource_event event, const char *text,
                             const char *message);
/* Returns the longest wait of the resources on the target of a switchover, before the old owner may stop. */
struct wait group_delays_switchover(struct resource_group *g);
/* Makes `r` wait while it might read a partly written file in any group's mirror. */
struct wait group_waits_for_mirror_recovery(const struct resource_group *g, const struct resource *r);
